"""The dashboards fit Grafana's schema, and none of their stat panels looks healthy when nodes are dead."""
import glob
import itertools
import json
import os
import re
import subprocess
from typing import Any

from harness import http
from harness.cluster import Cluster
from harness.node import modules_with
from harness.prometheus import FOLDER, Prometheus, needs_prometheus
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, temporary_folder, wait_until

# Grafana publishes its schema as TypeScript types. Json<T> is T with each enum replaced by its values, as JSON has them. An object
# literal that is assigned to such a type may have neither missing nor unknown properties.
TYPES = """
import type {Dashboard, DataQuery, GraphFieldConfig} from "@grafana/schema";
import type {Options as StatOptions} from "@grafana/schema/dist/esm/raw/composable/stat/panelcfg/x/StatPanelCfg_types.gen";
import type {Options as SeriesOptions} from "@grafana/schema/dist/esm/raw/composable/timeseries/panelcfg/x/TimeSeriesPanelCfg_types.gen";
type Json<T> = T extends string ? `${T}` : T extends object ? {[K in keyof T]: Json<T[K]>} : T;
type Query = DataQuery & {expr: string, legendFormat: string, instant: boolean, range: boolean};
"""


def dashboards() -> dict[str, Any]:
    found = {}
    for path in sorted(glob.glob(FOLDER + "/*.json")):
        with open(path) as f:
            found[os.path.basename(path).removesuffix(".json")] = json.load(f)
    return found


def typed_parts(dashboard: Any) -> list[tuple[str, Any]]:
    """(type, value) of the dashboard, and of the parts that its own type leaves to the panel plugins."""
    parts = [("Dashboard", dashboard)]
    for panel in dashboard["panels"]:
        if panel["type"] != "row":
            parts += [({"stat": "StatOptions", "timeseries": "SeriesOptions"}[panel["type"]], panel["options"]),
                      ("GraphFieldConfig", panel["fieldConfig"]["defaults"].get("custom", {})), ("Query[]", panel["targets"])]
    return parts


def schema_errors(files: dict[str, Any]) -> dict[str, str]:
    """The TypeScript compiler's complaints about each of the dashboards that has any."""
    modules, folder = modules_with("@grafana/schema"), temporary_folder()
    os.symlink(modules, folder + "/node_modules")
    for name, dashboard in files.items():
        with open(f"{folder}/{name}.ts", "w") as f:
            f.write(TYPES + "".join(f"export const part{i}: Json<{kind}> = {json.dumps(value, indent=1)};\n"
                                    for i, (kind, value) in enumerate(typed_parts(dashboard))))
    done = subprocess.run([modules + "/.bin/tsc", "--noEmit", "--strict", "--skipLibCheck", "--target", "es2022", "--lib", "es2022",
                           "--module", "es2022", "--moduleResolution", "bundler", "--typeRoots", "none", *(n + ".ts" for n in files)],
                          cwd=folder, capture_output=True, text=True, timeout=240)
    true(done.returncode == 0 or ".ts(" in done.stdout, done.stdout + done.stderr)
    return dict(re.findall(r"^(\w+)\.ts(\(.*)", done.stdout, re.M))


@test("the dashboards are valid by Grafana's published schema, which rejects planted mistakes", seconds=300)
def _() -> None:
    mistakes = {"value": ('"colorMode": "background"', '"colorMode": "behind"'), "name": ('"noValue"', '"noValues"'),
                "missing": ('"schemaVersion": 39, ', "")}
    planted = {name: json.loads(json.dumps(dashboards()["node"]).replace(*change, 1)) for name, change in mistakes.items()}
    errors = schema_errors({**dashboards(), **planted})
    equal({name: text for name, text in errors.items() if name not in planted}, {})
    equal(set(errors), set(planted))


@test("no two panels of a dashboard overlap, and stat panels use instant queries")
def _() -> None:
    for name, dashboard in dashboards().items():
        cells = [cell for at in (panel["gridPos"] for panel in dashboard["panels"])
                 for cell in itertools.product(range(at["x"], at["x"] + at["w"]), range(at["y"], at["y"] + at["h"]))]
        equal(len(set(cells)), len(cells), name)
        true(max(x for x, _ in cells) < 24, f"{name} is wider than the grid")
    for name, panel in stat_panels().items():
        equal([(target["instant"], target["range"]) for target in panel["targets"]], [(True, False)], name)


def stat_panels() -> dict[str, Any]:
    return {f"{name}: {panel['title']}": panel for name, dashboard in dashboards().items() for panel in dashboard["panels"]
            if panel["type"] == "stat"}


def colours(prometheus: Prometheus, panel: Any) -> list[str]:
    """The colour of each value of a stat panel, by Grafana's rules: a value mapping comes before the thresholds."""
    defaults = panel["fieldConfig"]["defaults"]
    mappings = {mapping["type"]: mapping["options"] for mapping in defaults["mappings"]}
    found = []
    for _, value in prometheus.query(re.sub(r"\$(cluster|node)\b", ".*", panel["targets"][0]["expr"])):
        by_threshold = [step for step in defaults["thresholds"]["steps"] if step["value"] is None or value >= step["value"]][-1]
        found.append(mappings.get("value", {}).get(f"{value:g}", by_threshold)["color"])
    return sorted(found) or [mappings["special"]["result"]["color"]]


@test("stat panels show each dead node in red, and all of them are red when every node is dead", seconds=240)
def _() -> None:
    if subject_is_redis():
        skip("Redis has no HTTP port")
    needs_prometheus()
    cluster = Cluster(create=False)
    cluster.nodes = [Server(cluster=True, **http.with_port()) for _ in range(3)]
    shown = {name: panel for name, panel in stat_panels().items() if not name.startswith(("group", "regions"))}     # these have own tests
    with cluster, Prometheus(cluster.nodes) as prometheus:
        def red_values() -> dict[str, int]:
            counts = {name: colours(prometheus, panel).count("red") for name, panel in shown.items()}
            return {name: count for name, count in counts.items() if count > 0}

        def expect(wanted: dict[str, int], what: str) -> None:
            try:
                wait_until(lambda: red_values() == wanted, 60, what, step=0.5)
            except AssertionError:
                equal(red_values(), wanted, what)

        per_node = [name for name in shown if not name.startswith("cluster")]
        cluster.create()
        expect({}, "a healthy cluster without keys")
        cluster.nodes[0].kill()
        about_the_cluster = [f"cluster: {title}" for title in ("Cluster", "Slots served", "Nodes not answering", "Failed nodes")]
        expect(dict.fromkeys(per_node + about_the_cluster, 1), "one master is dead")
        for node in cluster.nodes:
            node.kill()
        expect({name: 3 if name in per_node else 1 for name in shown}, "all nodes are dead")
