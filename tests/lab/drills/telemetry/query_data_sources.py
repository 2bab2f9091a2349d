"""Queries each provisioned data source with the settings that Grafana would use, and prints their names.

It runs on the Grafana node as the user grafana.
"""

import base64
import http.client
import os
import re
import ssl
import subprocess
from pathlib import Path
from typing import Any

import yaml

Source = dict[str, Any]
# A request of each type of data source, and a part of its response.
REQUESTS = {
    "prometheus": ("/api/v1/query?query=up", b'"node":"node1"'),
    "victoriametrics-logs-datasource": ("/select/logsql/query?query=*&limit=1", b'"_msg"'),
    "jaeger": ("/api/services", b'"errors":null'),
}


def expand(value: str) -> str:
    """Reads a value as Grafana's provisioning does, if no environment variable is set."""
    return "$".join(re.sub(r"\$\w+|\$\{\w+\}", "", part) for part in value.split("$$"))


def query_http(source: Source) -> None:
    secure = source["secureJsonData"]
    assert source["basicAuth"] and source["jsonData"]["tlsAuthWithCACert"]
    context = ssl.create_default_context(cadata=secure["tlsCACert"])
    connection = http.client.HTTPSConnection(source["url"].removeprefix("https://"), context=context, timeout=30)
    login = base64.b64encode(f"{source['basicAuthUser']}:{expand(secure['basicAuthPassword'])}".encode()).decode()
    path, expected = REQUESTS[source["type"]]
    connection.request("GET", path, headers={"Authorization": f"Basic {login}"})
    response = connection.getresponse()
    body = response.read()
    assert response.status == 200 and expected in body, (source["name"], response.status, body)


def query_postgres(source: Source) -> None:
    options = source["jsonData"]
    host, port = source["url"].split(":")
    environment = {
        "PATH": os.environ["PATH"],
        "DRILL_CLIENT": "1",
        "PGPASSWORD": expand(source["secureJsonData"]["password"]),
        "PGSSLMODE": options["sslmode"],
        "PGSSLROOTCERT": options["sslRootCertFile"],
    }
    query = "select time_bucket('1 day', now())"
    command = ["psql", "-XAtw", "-h", host, "-p", port, "-U", source["user"], "-d", options["database"], "-c", query]
    subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)


sources = yaml.safe_load(Path("/etc/grafana/provisioning/datasources/hacluster.yaml").read_text())["datasources"]
for item in sources:
    (query_postgres if item["type"] == "grafana-postgresql-datasource" else query_http)(item)
print(*(item["name"] for item in sources))
