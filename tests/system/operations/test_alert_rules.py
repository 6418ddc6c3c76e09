"""Alert rules on made-up series, for situations that take too long to produce with real nodes."""
import json
import os
import subprocess

from harness.prometheus import FOLDER, needs_prometheus
from harness.runner import equal, test
from harness.server import temporary_folder


def labelled(name: str) -> str:
    """A series belongs to the default node unless it names its instance."""
    return name if "instance=" in name else (name.replace("}", ",") if "{" in name else name + "{") + 'cluster="main",instance="node"}'


def expect(alert: str, series: dict[str, str], firing: dict[int, bool], step: str = "m") -> None:
    """`series` has one node's values in promtool's notation, one for each step. `firing` says whether the alert fires at some steps."""
    needs_prometheus()
    inputs = [{"series": labelled(name), "values": values} for name, values in series.items()]
    checks = [{"expr": f'count(ALERTS{{alertname="{alert}",alertstate="firing"}}) or vector(0)', "eval_time": f"{at}{step}",
               "exp_samples": [{"labels": "{}", "value": int(fires)}]} for at, fires in firing.items()]
    path = os.path.join(temporary_folder(), "test.yml")
    with open(path, "w") as f:
        json.dump({"rule_files": [os.path.join(FOLDER, "alerts.yml")], "evaluation_interval": "1" + step,
                   "tests": [{"interval": "1" + step, "input_series": inputs, "promql_expr_test": checks}]}, f)
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=120)
    equal(done.returncode, 0, done.stdout + done.stderr)


@test("the alert about lost writes fires for new ones only, however long the former master was down")
def _() -> None:
    expect("CairnLostWrites", {"cairn_lost_writes": "0x20 7x30"}, {19: False, 22: True, 45: False})
    expect("CairnLostWrites", {"cairn_lost_writes": "0x20 stale _x38 7x30"}, {50: False, 62: True, 85: False})
    expect("CairnLostWrites", {"cairn_lost_writes": "7x20 stale _x38 7x30"}, {19: False, 62: False, 85: False})


@test("the alert about a single point of failure fires for masters, and not during a short restart")
def _() -> None:
    risk = {"cairn_single_point_of_failure": "1x5 0x5 1x20 0x10"}
    expect("CairnSinglePointOfFailure", {**risk, 'cairn_node_info{role="master"}': "1x45"}, {5: False, 25: True, 40: False})
    expect("CairnSinglePointOfFailure", {**risk, 'cairn_node_info{role="slave"}': "1x45"}, {25: False})


@test("alerts fire for a sick node unless its cause has another alert, and for stalls that recur")
def _() -> None:
    expect("CairnNodeSick", {'cairn_health_cause{cause="log_stalled"}': "0x10 1x10 0x10"}, {9: False, 14: True, 25: False})
    expect("CairnNodeSick", {'cairn_health_cause{cause="disk_full"}': "1x20"}, {14: False})
    expect("CairnStallsRecur", {"cairn_health_stalls_total": "0x70 1x20 2x90"}, {85: False, 95: True, 170: False})


@test("the alerts about synchronous replication fire only for masters in that mode")
def _() -> None:
    master = {'cairn_node_info{role="master"}': "1x40"}
    expect("CairnLostWrites", {"cairn_lost_writes": "0x20 7x20", 'cairn_sync_state{state="on"}': "1x40"}, {22: False})
    expect("CairnShardHasOneCopy", {**master, "cairn_sync_members": "1x40", 'cairn_sync_state{state="off"}': "1x20 0x20"},
           {19: False, 30: True})
    expect("CairnSyncStillStarting", {**master, 'cairn_sync_state{state="starting"}': "1x20 0x20"}, {3: False, 10: True, 30: False})
    expect("CairnShardStalled", {'cairn_node_info{role="slave"}': "1x40", 'cairn_sync_state{state="stalled"}': "1x40"}, {10: False})


@test("alerts fire for a node without an archive in a cluster that has or had one, and for a gap in the archive")
def _() -> None:
    for cluster, fires in (("main", True), ("another", False)):
        series = {"cairn_archive_enabled": "0x20 1x20", f'cairn_archive_enabled{{cluster="{cluster}",instance="old"}}': "1x40"}
        expect("CairnArchiveMissing", series, {2: False, 10: fires, 25: False})
    expect("CairnArchiveMissing", {"cairn_archive_enabled": "1x20 0x20"}, {10: False, 30: True})
    expect("CairnArchiveGap", {"cairn_archive_gaps_total": "0x20 1x90"}, {19: False, 23: True, 100: False})
    expect("CairnArchiveNotRestorable", {"cairn_archive_restorable": "-1x20 0x90 1x20"}, {19: False, 30: True, 100: True, 120: False})


@test("the alerts about a replica group tell a group without a master from one that misses a node")
def _() -> None:
    series = {"cairn_group_state": "1x10 0x40", 'cairn_group_state{cluster="main",instance="other"}': "1x30 0x20",
              "cairn_group_complete": "1x10 0x40"}
    expect("CairnGroupDown", series, {5: False, 20: False, 40: True})
    expect("CairnGroupIncomplete", series, {5: False, 13: False, 20: True, 40: False})
    expect("CairnGroupSettingsDiffer", {"cairn_group_differing_settings": "0x10 1x20 0x10"}, {15: False, 29: True, 35: False})
    expect("CairnGroupFailover", {"cairn_group_failovers_total": "0x20 1x30"}, {19: False, 23: True, 45: False})


@test("the alert about missing backups gives a new cluster a day, and fires again when unverified backups stop")
def _() -> None:
    saved, verified = "cairn_backup_saved_timestamp_seconds", "cairn_backup_verified_timestamp_seconds"
    series = {saved: f"_x50 0x29 {80 * 3600}x60", saved + '{cluster="main",instance="new"}': "_x50 0x90", verified: "_x50 0x90"}
    expect("CairnBackupMissing", series, {70: False, 77: True, 82: False, 125: False, 132: True, 145: False}, step="h")
    for alert, fires in (("CairnBackupMissing", False), ("CairnBackupOld", True)):
        expect(alert, {saved: "1x60", verified: "1x60"}, {55: fires}, step="h")


@test("the alert about a certificate fires two weeks before it expires, and lasts until it is replaced")
def _() -> None:
    series = {'cairn_certificate_expires_in_seconds{certificate="ca"}': f"{20 * 86400}-86400x20 0x3 {90 * 86400}x3"}
    expect("CairnCertificateExpires", series, {5: False, 8: True, 23: True, 26: False}, step="d")


@test("the alert about self-repair fires when it stays blocked, also through its new attempts")
def _() -> None:
    series = {'cairn_self_repair_info{state="blocked"}': "1x3 stale _x10 1x6 stale 1x8 stale _x10"}
    expect("CairnSelfRepairBlocked", series, {12: False, 28: True, 38: False})


@test("alerts fire for a late standby and for two active regions, but not for what a standby node thinks of its group")
def _() -> None:
    expect("CairnStandbyLate", {"cairn_region_lag_seconds": "1x5 1+60x10 1x5"}, {7: False, 12: True, 19: False})
    series = {'cairn_region_info{name="east",role="active"}': "1x20 stale",
              'cairn_region_info{cluster="main",instance="other",name="west",role="active"}': "_x10 1x20"}
    expect("CairnBothRegionsActive", series, {8: False, 14: True, 25: False})
    standby = {'cairn_region_info{role="standby"}': "1x20", "cairn_group_state": "0x20", "cairn_group_complete": "0x20"}
    expect("CairnGroupDown", standby, {15: False})
    expect("CairnGroupIncomplete", {**standby, 'cairn_group_state{cluster="main",instance="other"}': "1x20"}, {15: False})
