"""Renders the chart against a mock of the Kubernetes API that has an installed release."""

import http.server
import json
import subprocess
import threading

import yaml


def claim(size):
    return {"spec": {"resources": {"requests": {"storage": size}}}}


def render_installed(chart, scratch, sizes):
    """`sizes` are those of the installed claim template, of the claim, and of the values."""
    template_size, claim_size, wanted_size = sizes
    objects = {
        "/version": {"major": "1", "minor": "35", "gitVersion": "v1.35.0"},
        "/api": {"versions": ["v1"]},
        "/apis": {"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]}]},
    }
    for root, version, kind, name, fields in [
        ("/apis", "apps/v1", "StatefulSet", "ottla", {"spec": {"volumeClaimTemplates": [claim(template_size)]}}),
        ("/api", "v1", "PersistentVolumeClaim", "data-ottla-0", claim(claim_size)),
    ]:
        plural = f"{kind.lower()}s"
        objects[f"{root}/{version}"] = {"groupVersion": version, "resources": [{"name": plural, "kind": kind, "namespaced": True}]}
        objects[f"{root}/{version}/namespaces/events/{plural}/{name}"] = {"apiVersion": version, "kind": kind} | fields
    objects["/api/v1"]["resources"] += [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True} for kind in ["ConfigMap", "Service"]]

    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            found = objects.get(self.path.partition("?")[0])
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(found or {}).encode())

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        kubeconfig = scratch / "kubeconfig"
        cluster = {"name": "mock", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}
        context = {"name": "mock", "context": {"cluster": "mock"}}
        kubeconfig.write_text(json.dumps({"clusters": [cluster], "contexts": [context], "current-context": "mock"}))
        flags = ["--dry-run=server", "--kubeconfig", kubeconfig, "--namespace=events", f"--set=volume.size={wanted_size}"]
        flags += ["--is-upgrade", "--disable-openapi-validation"]
        done = subprocess.run(["helm", "template", "ottla", chart, *flags], capture_output=True, text=True, timeout=120)
        server.shutdown()
    return done


def check_volume_size(chart, scratch):
    refused = render_installed(chart, scratch, ("20Gi", "20Gi", "50Gi"))
    advice = """kubectl --namespace events patch pvc data-ottla-0 --patch '{"spec":{"resources":{"requests":{"storage":"50Gi"}}}}'"""
    assert refused.returncode != 0 and advice in refused.stderr, refused.stderr
    for sizes in [("20Gi", "50Gi", "50Gi"), ("20Gi", "1Ti", "1024Gi"), ("20Gi", "50Gi", "20Gi"), ("20Gi", "20Gi", "20G")]:
        done = render_installed(chart, scratch, sizes)
        assert done.returncode == 0, done.stderr
        [stateful_set] = [one for one in yaml.safe_load_all(done.stdout) if one and one["kind"] == "StatefulSet"]
        [template] = stateful_set["spec"]["volumeClaimTemplates"]
        assert template["spec"]["resources"]["requests"]["storage"] == "20Gi", sizes
