"""Prints the digest that the tag in its argument has in its registry. Standard input has the login and the proxy.

It sends HEAD requests, which do not count towards a registry's limit of pulls.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

from .images import split_image

MEDIA_TYPES = [
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
]

Options = list[tuple[str, str]]


def curl(flag: str, options: Options) -> str:
    """Sends a request over HTTPS. The options can hold a password, so they are not arguments."""
    config = "".join(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in options)
    command = ["curl", "-qsS", "--max-time", "3", "--proto", "=https", "--location", flag, "--config", "-"]
    result = subprocess.run(command, input=config, capture_output=True, text=True)
    if result.returncode:
        raise ValueError(result.stderr.splitlines()[0])
    return result.stdout


def header(response: str, name: str) -> str:
    found = re.search(rf"(?im)^{name}: *(.*)$", response)
    return found[1].strip() if found else ""


def resolve(image: str, login: dict[str, str], proxy: str | None) -> str:
    name, _, tag = image.rpartition(":")
    registry, repository = split_image(name)
    if not registry:
        registry, repository = "registry-1.docker.io", repository if "/" in repository else f"library/{repository}"
    common = [("cacert", str(file)) for file in Path("/etc/docker/certs.d", registry).glob("*.crt")]
    common += [("proxy", proxy)] if proxy else []
    user = [("user", f"{login['username']}:{login['password']}")] if login else []
    manifest = [*common, ("url", f"https://{registry}/v2/{repository}/manifests/{tag}")]
    manifest.append(("header", f"Accept: {', '.join(MEDIA_TYPES)}"))
    response = curl("--head", manifest)
    challenge = header(response, "WWW-Authenticate")
    if challenge.lower().startswith("bearer"):
        fields = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
        query = [("url", fields.pop("realm")), *(("data-urlencode", f"{key}={fields[key]}") for key in fields)]
        answer = json.loads(curl("-fG", [*common, *user, *query]))
        user = [("header", f"Authorization: Bearer {answer.get('token') or answer['access_token']}")]
    if challenge:
        response = curl("--head", [*manifest, *user])
    status: str = re.findall(r"(?m)^HTTP/\S+ (.*)$", response)[-1].strip()
    return header(response, "Docker-Content-Digest") or f"the registry returned {status}"


if __name__ == "__main__":
    try:
        print(resolve(sys.argv[1], **json.load(sys.stdin)))
    except (OSError, ValueError, LookupError) as failure:
        print(failure)
