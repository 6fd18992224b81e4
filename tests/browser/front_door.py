"""The real oauth2-proxy behind the real nginx, with the settings of examples/oauth2-proxy.yaml."""

from __future__ import annotations

import http.client
import secrets
import ssl
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml

from controlplane.credentials import Credentials
from controlplane.debian import fetch_program
from controlplane.ports import free_ports
from controlplane.process import Child, Watchdog, answers, await_ready
from release.programs import OAUTH2_PROXY, REPOSITORY

EXAMPLE = REPOSITORY / "examples" / "oauth2-proxy.yaml"
_OBJECTS = {each["kind"]: each for each in yaml.safe_load_all(EXAMPLE.read_text())}
PROXY_SETTINGS = _OBJECTS["ConfigMap"]["data"]["oauth2-proxy.cfg"]

_NGINX = """
daemon off; master_process off; pid nginx.pid; events {{}}
http {{
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  server {{
    listen 127.0.0.1:{port} ssl;
    ssl_certificate {credentials.cert_file};
    ssl_certificate_key {credentials.key_file};
    location / {{
      proxy_pass http://127.0.0.1:{proxy_port};
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      proxy_buffer_size {buffer};
      proxy_buffers 4 {buffer};
    }}
  }}
}}
"""


@contextmanager
def front_door(folder: Path, credentials: Credentials, *, issuer: str, page: str) -> Iterator[str]:
    """Run both programs, and yield the address for owners. Only the example's addresses are replaced."""
    port, proxy_port = free_ports(2)
    address = f"https://127.0.0.1:{port}"
    settings = PROXY_SETTINGS
    for written, local in {
        "https://login.example.com": issuer,
        "https://servers.example.com": address,
        "https://controller.5spot-system.svc:8443": page,
        "0.0.0.0:4180": f"127.0.0.1:{proxy_port}",
    }.items():
        assert written in settings
        settings = settings.replace(written, local)
    (folder / "proxy.cfg").write_text(settings)
    buffer = _OBJECTS["Ingress"]["metadata"]["annotations"]["nginx.ingress.kubernetes.io/proxy-buffer-size"]
    (folder / "nginx.conf").write_text(
        _NGINX.format(port=port, proxy_port=proxy_port, credentials=credentials, buffer=buffer)
    )
    proxy_environment = {
        "OAUTH2_PROXY_CLIENT_SECRET": secrets.token_hex(16),
        "OAUTH2_PROXY_COOKIE_SECRET": secrets.token_hex(16),
        "SSL_CERT_DIR": str(credentials.folder),
    }
    nginx = fetch_program("nginx")
    tls = ssl.create_default_context(cafile=credentials.ca_file)

    with ExitStack() as stack:
        watchdog = Watchdog(folder)
        stack.callback(watchdog.close)

        def start(command: list, environment: dict[str, str], connection: http.client.HTTPConnection) -> None:
            name = command[0].name
            child = Child(name, list(map(str, command)), log=folder / f"{name}.log", watchdog=watchdog, env=environment)
            child.start()
            stack.callback(child.kill)
            await_ready(child, lambda: answers(connection, "/ping"))

        start(
            [OAUTH2_PROXY.find(), "--config", folder / "proxy.cfg"],
            proxy_environment,
            http.client.HTTPConnection("127.0.0.1", proxy_port, timeout=5),
        )
        start(
            [nginx.path, "-p", folder, "-c", "nginx.conf", "-e", "stderr"],
            nginx.environment,
            http.client.HTTPSConnection("127.0.0.1", port, timeout=5, context=tls),
        )
        yield address
