"""The image alone, and the containers that compose.yaml and the Kubernetes manifests describe."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import yaml
from containers import (
    BINARY,
    DEPLOY,
    POSTGRES_BIN,
    TIMEOUT_S,
    Container,
    Host,
    Network,
    check_notices,
    folder,
    new_volume,
    run,
    succeeds,
    until,
    vivarium_image,
)

SCHEMA = "type Note @collection { id: ID! text: String! }"
CREATE = 'mutation { createNote(data: { text: "kept" }) { note { id } } }'
GET = "import sys, urllib.request as r; r.build_opener(r.ProxyHandler({})).open(sys.argv[1], timeout=4)"
GET_WITH = """import json, sys, urllib.request as r
request = r.Request(sys.argv[1], headers=json.loads(sys.argv[2]))
print(r.build_opener(r.ProxyHandler({})).open(request, timeout=30).read().decode())"""


def image_name() -> str:
    return "vivarium:" + run(BINARY, "--version").split()[1]


def make_secrets(directory: Path) -> None:
    """As docs/operating/deployment.md does."""
    for name, command in [
        ("token", "cluster token --new"),
        ("admin-key", "key create admin --role admin --data /data"),
    ]:
        container = Container(vivarium_image(), Network().add_host(), {}, {"/data": new_volume()})
        (directory / name).write_text(container.run(*command.split()))
        (directory / name).chmod(0o644)


class Client:
    """The command line in a container of its own, with the admin key."""

    def __init__(self, network: Network, secrets: Path) -> None:
        files = folder()
        (files / "schema.graphql").write_text(SCHEMA)
        mounts = {"/files": files, "/key": secrets / "admin-key"}
        self.container = Container(vivarium_image(), network.add_host(), {"VIVARIUM_KEY_FILE": "/key"}, mounts)

    def run(self, host: str, *arguments: str) -> str:
        return self.container.run(*arguments, "--url", f"http://{host}:4000")

    def write(self, host: str) -> None:
        self.run(host, "schema", "apply", "/files/schema.graphql")
        self.run(host, "query", CREATE)

    def notes(self, host: str) -> int:
        return int(json.loads(self.run(host, "query", "{ notes { totalCount } }"))["notes"]["totalCount"])

    def await_voters(self, host: str, voters: list[int]) -> None:
        def current() -> list[int]:
            return [int(voter) for voter in json.loads(self.run(host, "status", "--json"))["voters"]]

        until(f"{voters} vote", lambda: current() == voters)


class ContainerTest(unittest.TestCase):
    def start(self, container: Container, arguments: list[str] | None = None) -> Container:
        container.start(arguments)
        self.addCleanup(container.stop, signal.SIGKILL)
        return container


class ImageTest(ContainerTest):
    def test_it_refuses_to_serve_unprotected_and_serves_once_configured(self) -> None:
        network, secrets = Network(), folder()
        make_secrets(secrets)
        host, mounts = network.add_host("db"), {"/data": new_volume(), "/key": secrets / "admin-key"}
        bare = self.start(Container(vivarium_image(), host, {}, mounts))
        assert bare.process
        self.assertEqual(bare.process.wait(), 2)
        settings = {"VIVARIUM_BEHIND_PROXY": "1", "VIVARIUM_HOSTS": "db", "VIVARIUM_ADMIN_KEY_FILE": "/key"}
        node = self.start(Container(vivarium_image(), host, settings, mounts))
        until("it is healthy", node.is_healthy)
        Client(network, secrets).write("db")
        self.assertEqual(node.stop(), 0)

    def test_the_target_sim_finds_a_bug_and_saves_its_page(self) -> None:
        image = vivarium_image("sim")
        work = folder(image.user)
        for name in ["schema.graphql", "workload.graphql"]:
            shutil.copy(DEPLOY.parent / "examples/sim/stock" / name, work)
        container = Container(image, Network().add_host(), {}, {"/work": work, "/dev/shm": folder(image.user)})
        container.start(["run", "schema.graphql", "workload.graphql", "--minimise-s", "0"])
        self.addCleanup(container.stop, signal.SIGKILL)
        assert container.process
        self.assertEqual(container.process.wait(TIMEOUT_S), 1, container.transcript())
        self.assertIn("FAIL StockAddsUp", container.transcript())
        self.assertEqual(len([*work.glob("sim-failures/*.html")]), 1)
        check_notices(image.root / "usr")

    def test_its_demo_serves_the_host_with_the_key_that_it_prints(self) -> None:
        network, mounts = Network(), {"/data": new_volume()}
        host, outside, keys = network.add_host(), network.add_host(), set[str]()

        def get(key: str) -> subprocess.CompletedProcess[str]:
            """As through a published port: from another address, and under the name localhost."""
            headers = json.dumps({"host": "localhost:4000"} | ({"authorization": f"Bearer {key}"} if key else {}))
            url = host.url(4000) + "/admin/export?collection=Order"
            command = outside.command(sys.executable, "-c", GET_WITH, url, headers)
            return subprocess.run(command, capture_output=True, text=True, check=False)

        def serve() -> None:
            demo = self.start(Container(vivarium_image(), host, {}, mounts), ["demo"])
            until("it prints its key", lambda: demo.is_healthy() and "#key=" in demo.transcript())
            (key,) = re.findall(r"http://localhost:4000/#key=(\S+)", demo.transcript())
            keys.add(key)
            self.assertIn('"number"', get(key).stdout)
            self.assertIn("HTTP Error 401", get("").stderr)
            self.assertEqual(demo.stop(), 0)

        serve()
        serve()
        self.assertEqual(len(keys), 1)

    def test_it_imports_from_postgresql(self) -> None:
        network = Network()
        source, host = network.add_host("source"), network.add_host()
        postgres = source.start_postgres(self.enterContext(ExitStack()), "app")
        table = "CREATE TABLE notes (number int PRIMARY KEY); INSERT INTO notes VALUES (7)"
        run(*source.command(POSTGRES_BIN / "psql", postgres.url, "-c", table))

        mounts = {"/data": new_volume(), "/tmp": folder(vivarium_image().user)}
        node = self.start(Container(vivarium_image(), host, {"VIVARIUM_LISTEN": "127.0.0.1:4000"}, mounts))
        until("it is healthy", node.is_healthy)
        node.run("import", "--from", "postgres://app@source/postgres")
        self.assertIn('"number": 7', json.dumps(json.loads(node.run("query", "{ notes { nodes { number } } }"))))
        self.assertIn("PostgreSQL", run(*node.line(["/usr/bin/pg_restore", "--version"])))
        self.assertTrue((vivarium_image().root / "usr/share/doc/libpq5/copyright").exists())

    def test_it_has_the_notices_that_its_build_writes(self) -> None:
        check_notices(vivarium_image().root / "usr")
        self.assertIn("&& python3 deploy/notices.py /out/doc ", (DEPLOY / "Dockerfile").read_text())
        context = (DEPLOY / "Dockerfile.dockerignore").read_text().splitlines()
        self.assertLessEqual({"!deploy/notices.py", "!deploy/licenses", "!LICENSE"}, set(context))
        self.assertIn("!deploy/postgres-client.sh", context)

    def test_its_build_has_the_workspace_and_its_toolchain(self) -> None:
        toolchain = re.findall(r'channel = "(.*)"', (DEPLOY.parent / "rust-toolchain.toml").read_text())[0]
        self.assertIn(f"FROM rust:{toolchain}-", (DEPLOY / "Dockerfile").read_text())
        context = (DEPLOY / "Dockerfile.dockerignore").read_text().splitlines()
        for manifest in DEPLOY.parent.glob("*/Cargo.toml"):
            self.assertIn(f"!{manifest.parent.name}", context)
        self.assertIn("!.cargo/config.toml", context)


class ComposeTest(ContainerTest):
    def test_its_nodes_found_a_cluster_and_replace_a_lost_volume(self) -> None:
        project, network = folder(), Network()
        shutil.copy(DEPLOY / "compose.yaml", project)
        (project / "secrets").mkdir(0o700)
        make_secrets(project / "secrets")
        config = json.loads(run("docker-compose", "--project-directory", project, "config", "--format", "json"))
        volumes = {name: new_volume() for name in config["volumes"]}
        hosts = {name: network.add_host(name) for name in config["services"]}

        def start(name: str) -> Container:
            service = config["services"][name]
            self.assertEqual(service["image"], image_name())
            self.assertEqual({port["host_ip"] for port in service["ports"]}, {"127.0.0.1"})
            mounts = {volume["target"]: volumes[volume["source"]] for volume in service["volumes"]}
            mounts |= {path: folder(vivarium_image().user) for path in service["tmpfs"]}
            for secret in service["secrets"]:
                mounts[f"/run/secrets/{secret['source']}"] = Path(config["secrets"][secret["source"]]["file"])
            container = Container(vivarium_image(), hosts[name], service["environment"], mounts)
            return self.start(container, service.get("command"))

        waiting = start("node-1")
        until("it waits", lambda: "does not respond" in waiting.transcript())
        self.assertFalse(waiting.is_healthy())
        self.assertEqual(waiting.stop(), 0)

        nodes = {name: start(name) for name in hosts}
        until("all are healthy", lambda: all(node.is_healthy() for node in nodes.values()))
        client = Client(network, project / "secrets")
        client.await_voters("node-1", [1, 2, 3])
        client.write("node-2")

        nodes["node-1"].stop(signal.SIGKILL)
        volumes["node-1"] = new_volume()
        until("the new volume is healthy", start("node-1").is_healthy)
        client.await_voters("node-1", [2, 3, 4])
        self.assertEqual(client.notes("node-1"), 1)


class KubernetesTest(ContainerTest):
    is_ipv6 = False

    def setUp(self) -> None:
        manifests = yaml.safe_load_all(run("kubectl", "kustomize", DEPLOY / "kubernetes"))
        self.objects = {(each["kind"], each["metadata"]["name"]): each["spec"] for each in manifests}
        self.network, self.secrets, self.claims = Network(self.is_ipv6), {"vivarium": folder()}, dict[str, Path]()
        make_secrets(self.secrets["vivarium"])

    def container(self, name: str, host: Host, pod: Any, spec: Any) -> tuple[Container, list[str]]:
        """A container of a pod as the kubelet prepares it, and its arguments."""
        fields = {"metadata.name": name, "metadata.namespace": "default", "status.podIP": host.address}
        environment: dict[str, str] = {}

        def expand(text: str) -> str:
            return re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], text)

        for variable in spec.get("env", []):
            match variable:
                case {"valueFrom": {"fieldRef": {"fieldPath": path}}}:
                    environment[variable["name"]] = fields[path]
                case {"valueFrom": {"secretKeyRef": {"name": secret, "key": key}}}:
                    environment[variable["name"]] = (self.secrets[secret] / key).read_text()
                case _:
                    environment[variable["name"]] = expand(variable["value"])
        user, mounts = pod["securityContext"]["runAsUser"], {}
        for mount in spec["volumeMounts"]:
            match next((volume for volume in pod["volumes"] if volume["name"] == mount["name"]), None):
                case {"secret": {"secretName": secret}}:
                    mounts[mount["mountPath"]] = self.secrets[secret]
                case {"emptyDir": _}:
                    mounts[mount["mountPath"]] = folder(user)
                case {"persistentVolumeClaim": {"claimName": claim}}:
                    mounts[mount["mountPath"]] = self.claims[claim]
                case _:
                    mounts[mount["mountPath"]] = self.claims[f"{mount['name']}-{name}"]
        self.assertEqual(spec["image"], image_name())
        arguments = [expand(argument) for argument in spec.get("command", []) + spec.get("args", [])]
        return Container(vivarium_image(), host, environment, mounts, user), arguments

    def provision(self, claim: str, pod: Any) -> Path:
        """A formatted disk that belongs to root and the pod's fsGroup."""
        volume = self.claims[claim] = folder()
        (volume / "lost+found").mkdir(0o700)
        os.chown(volume, 0, pod["securityContext"]["fsGroup"])
        volume.chmod(0o2775)
        return volume

    def probe(self, host: Host, spec: Any, kind: str) -> bool:
        get = spec[kind]["httpGet"]
        port = next(port["containerPort"] for port in spec["ports"] if port["name"] == get["port"])
        return succeeds(host.command(sys.executable, "-c", GET, host.url(port) + get["path"]))

    def test_its_selectors_find_the_nodes_and_admit_the_backup(self) -> None:
        labels = self.objects["StatefulSet", "vivarium"]["template"]["metadata"]["labels"]
        policy = self.objects["NetworkPolicy", "vivarium"]
        for selector in [
            self.objects["Service", "vivarium"]["selector"],
            self.objects["Service", "vivarium-peers"]["selector"],
            self.objects["PodDisruptionBudget", "vivarium"]["selector"]["matchLabels"],
            policy["podSelector"]["matchLabels"],
            policy["ingress"][0]["from"][0]["podSelector"]["matchLabels"],
        ]:
            self.assertEqual(selector, labels)
        backup = self.objects["CronJob", "vivarium-backup"]["jobTemplate"]["spec"]["template"]["metadata"]["labels"]
        self.assertLessEqual(policy["ingress"][1]["from"][0]["podSelector"]["matchLabels"].items(), backup.items())
        self.assertFalse(labels.items() <= backup.items())

    def test_its_pods_found_a_cluster_restart_in_turn_and_are_backed_up(self) -> None:
        stateful_set = self.objects["StatefulSet", "vivarium"]
        service, pod = stateful_set["serviceName"], stateful_set["template"]["spec"]
        self.assertTrue(self.objects["Service", service]["publishNotReadyAddresses"])
        self.assertEqual(stateful_set["podManagementPolicy"], "Parallel")
        (spec,) = pod["containers"]
        names = [f"vivarium-{ordinal}" for ordinal in range(stateful_set["replicas"])]
        hosts = {name: self.network.add_host(f"{name}.{service}") for name in names}
        self.network.add_name("vivarium", hosts[names[-1]])
        for name in names:
            self.provision(f"{stateful_set['volumeClaimTemplates'][0]['metadata']['name']}-{name}", pod)

        def start(name: str) -> Container:
            container = self.start(*self.container(name, hosts[name], pod, spec))
            until(f"{name} is live", lambda: self.probe(hosts[name], spec, "livenessProbe"))
            return container

        def await_ready(name: str) -> None:
            until(f"{name} is ready", lambda: self.probe(hosts[name], spec, "readinessProbe"))

        nodes = {name: start(name) for name in names}
        for name in names:
            await_ready(name)
        client = Client(self.network, self.secrets["vivarium"])
        client.await_voters("vivarium", [1, 2, 3])
        client.write("vivarium")
        for name in reversed(names):
            self.assertEqual(nodes[name].stop(), 0)
            start(name)
            await_ready(name)
            self.assertEqual(client.notes(hosts[name].name()), 1)
        key = client.run("vivarium", "key", "create", "nightly", "--role", "@backup", "--expires", "never")
        self.secrets["vivarium-backup"] = folder()
        (self.secrets["vivarium-backup"] / "key").write_text(key)
        self.back_up()

    def back_up(self) -> None:
        pod = self.objects["CronJob", "vivarium-backup"]["jobTemplate"]["spec"]["template"]["spec"]
        (claim,) = [name for kind, name in self.objects if kind == "PersistentVolumeClaim"]
        backups, host = self.provision(claim, pod), self.network.add_host()
        old = [backups / f"vivarium-202001{day:02}T030000Z.backup" for day in range(1, 15)]
        for path in old:
            path.touch()
        (spec,) = pod["containers"]
        container, arguments = self.container("vivarium-backup-1", host, pod, spec)
        container.run(*arguments)
        *kept, new = sorted(backups.glob("*.backup"))
        self.assertEqual(kept, old[1:])
        self.assertIn("Note", run(BINARY, "backup", "verify", "--json", new))


class KubernetesIpv6Test(KubernetesTest):
    """The same in a cluster whose pods have only IPv6 addresses."""

    is_ipv6 = True
