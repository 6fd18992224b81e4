"""Loads an access that has an ``ApiClient``: with the loaders of kubernetes_asyncio, or from the program's own."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

import anyio
from kubernetes_asyncio.client import ApiClient, Configuration
from kubernetes_asyncio.config import ConfigException, load_incluster_config, load_kube_config_from_dict

from fivespot.runtime.clock import Offload
from fivespot.runtime.errors import ConfigError

from .auth import Access, Load, digest_files
from .kubeconfig import PLUGIN_SECONDS
from .kubeconfig_context import KubeconfigContext
from .oidc import token_expiry
from .proxy import proxy_from_environment
from .responses import one_line
from .tls import not_after


class LibraryLogins:
    """Has the library log in, and makes a new ``ApiClient`` each time, because it reads certificates only once."""

    def __init__(self, user_agent: str, environ: Mapping[str, str]) -> None:
        self._user_agent, self._environ = user_agent, environ

    async def from_kubeconfig(
        self, selected: KubeconfigContext, access: Access, now: datetime, offload: Offload
    ) -> Access:
        """Load the context that kubectl would select; of several files, the library would obey the last."""
        if access.impersonation:
            raise ConfigError("as: kubernetes-asyncio cannot impersonate; remove the field, or use the client fivespot")
        user = selected.user if access.server.startswith("https:") else {}
        if user.get("auth-provider", {}).get("name", "gcp") != "gcp":
            # For oidc it would not verify the identity provider's certificate, and it would ignore all others.
            raise ConfigError("auth-provider: only gcp is supported with kubernetes-asyncio; use an exec plugin")
        content = {
            "contexts": [{"name": "selected", "context": {"cluster": "selected", "user": "selected"}}],
            "clusters": [{"name": "selected", "cluster": {**selected.cluster, "server": access.server}}],
            "users": [{"name": "selected", "user": user}],
        }
        configuration = Configuration(api_key={"BearerToken": access.authorization})
        try:
            with anyio.fail_after(PLUGIN_SECONDS):
                loader = await load_kube_config_from_dict(content, "selected", configuration)
        except ConfigException as error:
            raise ConfigError(str(error)) from None
        if user.keys() & {"exec", "auth-provider"}:
            if configuration.api_key["BearerToken"] in {"", "Bearer "} and not configuration.cert_file:
                raise ConfigError("the plugin returned neither a token nor a client certificate")
            expires = getattr(loader, "exec_plugin_expiry", None) or await offload.run(_expiry, configuration)
            access = replace(access, expires=expires)
        return self._with_new_client(access, configuration)

    async def from_pod(self, load: Load, now: datetime) -> Access:
        """Load the ServiceAccount that ``load`` finds. Its files are checked for changes as a kubeconfig's are."""
        access, configuration = await load(now), Configuration()
        token, ca = map(str, access.files)
        load_incluster_config(
            configuration, try_refresh_token=False, token_filename=token, cert_filename=ca, environ=self._environ
        )
        return self._with_new_client(access, configuration)

    def _with_new_client(self, access: Access, configuration: Any) -> Access:
        # A header cannot hold the newline at the end of a token's file.
        token = configuration.api_key["BearerToken"].strip()
        configuration.api_key = {"BearerToken": token} if token else {}
        # Each watch keeps a connection, so a limit could leave none for the Lease.
        configuration.connection_pool_maxsize = 0
        # The CAs of many clusters lack extensions that Python 3.13 demands, and kubectl does not.
        configuration.disable_strict_ssl_verification = True
        # aiohttp would send the password in ~/.netrc, and read the proxy's variables otherwise than kubectl.
        configuration.trust_env = False
        configuration.proxy = access.proxy or proxy_from_environment(access.server, self._environ)
        api = ApiClient(configuration)
        api.user_agent = self._user_agent
        return _with_client(replace(access, anonymous=not token and not configuration.cert_file), api)


async def from_program(given: object, now: datetime) -> Access:
    """Take the program's ``ApiClient``, or call its function for one."""
    source = "the program's ApiClient"
    try:
        with anyio.fail_after(PLUGIN_SECONDS):
            made = given() if callable(given) else given
            api = await made if inspect.isawaitable(made) else made
    except TimeoutError as error:
        raise ConfigError(f"{source} was not made within {PLUGIN_SECONDS:.0f} s") from error
    except Exception as error:
        raise ConfigError(f"{source} cannot be made: {type(error).__name__}: {one_line(str(error))}") from error
    if not isinstance(api, ApiClient):
        choices = '"fivespot", "kubernetes-asyncio", an ApiClient of that library, or a function that returns one'
        found = repr(given) if isinstance(given, str) else f"this {type(api).__name__}"
        raise ConfigError(f"client: {found} cannot be used; pass {choices}")
    return _with_client(Access(str(api.configuration.host).rstrip("/"), namespace="default", source=source), api)


def _with_client(access: Access, api: Any) -> Access:
    """Add the client, and what tells whether its credentials differ from those of the one before."""
    configuration = api.configuration
    files = filter(None, (configuration.ssl_ca_cert, configuration.cert_file))
    # A hook gives its token only with a request, so each new client with a hook counts as a change.
    token = id(api) if configuration.refresh_api_key_hook else configuration.api_key
    headers = repr((token, api.default_headers, api.cookie))
    return replace(access, api_client=api, authorization=headers, tls_identity=digest_files(map(Path, files)))


def _expiry(configuration: Any) -> datetime | None:
    """Read the end of the token, or else of the client certificate. Blocking."""
    if token := configuration.api_key["BearerToken"]:
        return token_expiry(token.removeprefix("Bearer "))
    return not_after(Path(configuration.cert_file).read_bytes()) if configuration.cert_file else None
