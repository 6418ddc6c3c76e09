"""A cluster whose nodes use TLS is restored with the options that the tool prints."""
import shlex

from harness.certificates import certificate
from harness.cluster import take_all_slots
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, temporary_folder, wait_until
from harness.snapshots import Repository


@test("with tls-cluster, the printed options give the restored node its address as the TLS port")
def tls_port() -> None:
    repository, port, bus_port = Repository(), free_port(), free_port()
    tls = certificate(tls_cluster="yes", tls_replication="yes")
    words = ["--tls", f"--cacert={tls['tls_ca_cert_file']}", f"--cert={tls['tls_cert_file']}", f"--key={tls['tls_key_file']}"]
    with Server(cluster=True, tls_port=port, cluster_port=bus_port, **tls) as original:
        with original.connect() as c:
            take_all_slots(c)
        must(original, "SET", "key", 1)
        repository.run("backup", f"--port={port}", *words)
    text = repository.run("restore", f"--nodes=127.0.0.1:{port}@{bus_port}", "latest", temporary_folder() + "/restored")
    (command,) = (shlex.split(line) for line in text.splitlines() if line.startswith("    runuser"))
    arguments = command[command.index("/etc/cairn/node.conf") + 1:]
    true("--port" not in arguments, "that would open a plain port")
    with Server(folder=arguments[1], arguments=arguments, cluster=True, **tls) as restored:
        wait_until(lambda: b"cluster_state:ok" in must(restored, "CLUSTER", "INFO"), 60, "the restored node serves")
        equal(must(restored, "CONFIG", "GET", "tls-port")[1], str(port).encode())
        equal(must(restored, "GET", "key"), b"1")
