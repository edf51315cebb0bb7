"""Runs rendered manifests as Kubernetes would: volumes, variables, users, init containers, probes, and the names of Services.

A container is a bubblewrap sandbox with the binary, the system's libraries, and what the Dockerfile sets. All pods share one
network. So if there are several, each gets loopback addresses of its own in the place of 0.0.0.0 and 127.0.0.1.
"""

import contextlib
import os
import pathlib
import re
import subprocess
import time
import urllib.request

DOCKERFILE = (pathlib.Path(__file__).resolve().parents[2] / "Dockerfile").read_text()
IMAGE_VARIABLES = dict(word.split("=") for line in re.findall("^ENV (.*)", DOCKERFILE, re.M) for word in line.split())
WORKDIR = re.findall("^WORKDIR (.*)", DOCKERFILE, re.M)[-1]
DEADLINE_SECONDS = 240


def wait_until(condition, what):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {DEADLINE_SECONDS} s: {what}"
        time.sleep(0.2)
    return result


def get(url):
    """The body, or None unless the status is 200."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
            return response.read().decode()
    except OSError:
        return None


def expand(text, variables):
    return re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), text)


class Pod:
    def __init__(self, release, name, template, number=None):
        self.release, self.name, self.spec, self.number = release, name, template["spec"], number
        self.labels = template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": name}
        self.ip = "127.0.0.1" if number is None else f"127.0.1.{number + 1}"
        self.folder = release.folder / name
        self.log = release.folder / f"{name}.log"
        [self.container] = self.spec["containers"]
        self.process = None
        assert self.spec["enableServiceLinks"] is False, "this kubelet sets no variables for Services"

    def localize(self, text):
        if self.number is None:
            return text
        return text.replace("127.0.0.1", f"127.0.2.{self.number + 1}").replace("0.0.0.0", self.ip)

    def volume(self, name):
        """Returns its folder. That of a claim outlives the pod."""
        folder = self.folder / name
        folder.mkdir(parents=True, exist_ok=True)
        if name in self.release.claims:
            os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
            folder.chmod(0o2775)
            return folder
        [volume] = [volume for volume in self.spec["volumes"] if volume["name"] == name]
        if "secret" in volume:
            files = self.release.secrets[volume["secret"]["secretName"]]
        else:
            files = self.release.find("ConfigMap", volume["configMap"]["name"])["data"]
        for key, content in files.items():
            (folder / key).write_text(self.localize(content))
        return folder

    def variables(self, container):
        variables = {}
        for entry in container["env"]:
            match entry:
                case {"value": str(value)}:
                    value = self.localize(expand(value, variables))
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = self.name
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['topology.kubernetes.io/zone']"}}}:
                    # The first pod lacks the label, as on Kubernetes before 1.35.
                    value = "" if self.name.endswith("-0") else f"zone-of-{self.name}"
                case {"valueFrom": {"secretKeyRef": {"name": secret, "key": key}}}:
                    value = self.release.secrets[secret][key]
                case _:
                    raise AssertionError(f"cannot resolve {entry}")
            variables[entry["name"]] = value
        return variables

    def spawn(self, container):
        user, variables = self.spec["securityContext"], self.variables(container)
        assert user["runAsUser"] != 0 and container["securityContext"]["readOnlyRootFilesystem"]
        sandbox = ["/usr/bin/bwrap", "--cap-add", "ALL", "--proc", "/proc", "--dev", "/dev"]
        for folder in ("/etc/ssl", "/opt/ottla", WORKDIR, "/etc/ottla"):
            sandbox += ["--dir", folder]
        for path in ("/usr", "/lib", "/lib64", "/etc/hosts", "/etc/ssl/certs"):
            sandbox += ["--ro-bind-try", path, path]
        sandbox += ["--ro-bind", os.environ["OTTLA_BINARY"], "/opt/ottla/ottla", "--chdir", WORKDIR]
        for mount in container["volumeMounts"]:
            sandbox += ["--ro-bind" if mount.get("readOnly") else "--bind", self.volume(mount["name"]), mount["mountPath"]]
        sandbox += ["--remount-ro", "/", "/usr/bin/setpriv", "--no-new-privs", "--bounding-set=-all", "--inh-caps=-all"]
        sandbox += [f"--reuid={user['runAsUser']}", f"--regid={user['runAsGroup']}", f"--groups={user['fsGroup']}"]
        arguments = [self.localize(expand(argument, variables)) for argument in container["args"]]
        with self.log.open("a") as log:
            options = {"env": IMAGE_VARIABLES | variables, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            return subprocess.Popen([*sandbox, "/opt/ottla/ottla", *arguments], **options)

    def start(self):
        for container in self.spec.get("initContainers", []):
            assert self.spawn(container).wait(DEADLINE_SECONDS) == 0, f"{container['name']} of {self.name} has failed"
        self.process = self.spawn(self.container)

    def stop(self):
        """Sends SIGTERM to the broker, and returns its exit status."""
        if self.process.poll() is None:
            subprocess.run(["pkill", "--parent", str(self.process.pid)])
        return self.process.wait(DEADLINE_SECONDS)

    def port(self, name):
        [port] = [port["containerPort"] for port in self.container["ports"] if port["name"] == name]
        return port

    def passes(self, probe):
        assert self.process.poll() is None, f"{self.name} has ended"
        request = self.container[probe]["httpGet"]
        return get(f"http://{self.ip}:{self.port(request['port'])}{request['path']}") is not None

    def await_probes(self):
        for probe in ("startupProbe", "readinessProbe", "livenessProbe"):
            wait_until(lambda probe=probe: self.passes(probe), f"the {probe} of {self.name}")


class Release(contextlib.ExitStack):
    """Leaving the context stops the pods, and after a failure prints their logs."""

    def __init__(self, manifests, secrets, folder):
        super().__init__()
        self.manifests, self.secrets, self.folder = manifests, secrets, folder
        [self.stateful_set] = self.all("StatefulSet")
        spec, name = self.stateful_set["spec"], self.stateful_set["metadata"]["name"]
        self.claims = [claim["metadata"]["name"] for claim in spec.get("volumeClaimTemplates", [])]
        count = spec["replicas"]
        self.pods = [Pod(self, f"{name}-{number}", spec["template"], number if count > 1 else None) for number in range(count)]

    def all(self, kind):
        return [manifest for manifest in self.manifests if manifest["kind"] == kind]

    def find(self, kind, name):
        [found] = [manifest for manifest in self.all(kind) if manifest["metadata"]["name"] == name]
        return found

    def select(self, labels):
        return [pod for pod in self.pods if labels.items() <= pod.labels.items()]

    def host_names(self):
        """Pairs of address and name. A Service's name leads to its pods, so it must not translate ports."""
        for service in self.all("Service"):
            name, namespace = service["metadata"]["name"], service["metadata"]["namespace"]
            for pod in self.select(service["spec"]["selector"]):
                assert all(port["port"] == pod.port(port["targetPort"]) for port in service["spec"]["ports"]), name
                yield pod.ip, f"{name}.{namespace}.svc.cluster.local"
                if name == self.stateful_set["spec"]["serviceName"] and service["spec"]["clusterIP"] == "None":
                    yield pod.ip, f"{pod.name}.{name}.{namespace}.svc.cluster.local"
                if external := service["metadata"].get("annotations", {}).get("external-dns.alpha.kubernetes.io/hostname"):
                    yield pod.ip, external

    def install(self):
        for job in self.all("Job"):
            pod = Pod(self, job["metadata"]["name"], job["spec"]["template"])
            pod.start()
            assert pod.process.wait(DEADLINE_SECONDS) == 0, f"{pod.name} has failed"
        for pod in self.pods:
            pod.start()
            self.callback(pod.stop)
        for pod in self.pods:
            pod.await_probes()

    def __exit__(self, kind, *rest):
        for log in sorted(self.folder.glob("*.log")) if kind else []:
            print(f"--- {log.name}\n{log.read_text()[-6000:]}")
        return super().__exit__(kind, *rest)
