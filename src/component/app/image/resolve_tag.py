"""Prints the digest that an image's tag has in its registry. Standard input has the image, the login and the proxy.

It sends HEAD requests, which do not count towards a registry's limit of pulls.
"""

import base64
import json
import re
import ssl
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import HTTPSHandler, OpenerDirector, ProxyHandler, Request, build_opener

TIMEOUT = 3
MEDIA_TYPES = [
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
]


def split_image(image: str) -> tuple[str, str, str]:
    """Returns the registry, the repository and the tag."""
    name, _, tag = image.rpartition(":")
    first, _, rest = name.partition("/")
    if rest and first != "docker.io" and ("." in first or ":" in first or first == "localhost"):
        return first, rest, tag
    name = name.removeprefix("docker.io/")
    return "registry-1.docker.io", name if "/" in name else f"library/{name}", tag


def authorization(opener: OpenerDirector, challenge: str, login: dict[str, str]) -> str:
    pair = f"{login.get('username')}:{login.get('password')}"
    basic = f"Basic {base64.b64encode(pair.encode()).decode()}"
    if not challenge.lower().startswith("bearer"):
        return basic
    fields = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
    request = Request(f"{fields.pop('realm')}?{urlencode(fields)}")
    if login and request.type == "https":
        request.add_unredirected_header("Authorization", basic)
    with opener.open(request, timeout=TIMEOUT) as response:
        answer = json.load(response)
    return f"Bearer {answer.get('token') or answer['access_token']}"


def resolve(image: str, login: dict[str, str], proxy: str | None) -> str:
    registry, repository, tag = split_image(image)
    context = ssl.create_default_context()
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    for certificate in Path("/etc/docker/certs.d", registry).glob("*.crt"):
        context.load_verify_locations(certificate)
    opener = build_opener(HTTPSHandler(context=context), ProxyHandler({"https": proxy} if proxy else {}))
    url = f"https://{registry}/v2/{repository}/manifests/{tag}"
    request = Request(url, headers={"Accept": ", ".join(MEDIA_TYPES)}, method="HEAD")
    try:
        response = opener.open(request, timeout=TIMEOUT)
    except HTTPError as error:
        if error.code != 401:
            raise
        request.add_unredirected_header(
            "Authorization", authorization(opener, error.headers["WWW-Authenticate"], login)
        )
        response = opener.open(request, timeout=TIMEOUT)
    return str(response.headers["Docker-Content-Digest"])


if __name__ == "__main__":
    try:
        print(resolve(**json.load(sys.stdin)))
    except (OSError, ValueError, KeyError) as failure:
        print(failure)
