"""The S3 bucket for snapshots. Each method raises `OSError` if the request fails."""

import subprocess
from urllib.parse import quote
from xml.etree import ElementTree


class Bucket:
    def __init__(self, config):
        self.config = config
        self.name, self.prefix = config["etcd-s3-bucket"], config["etcd-s3-folder"]

    def location(self, name):
        return f"s3://{self.name}/{self.prefix}/{name}"

    def upload(self, path, name):
        self._request(f"/{self.prefix}/{name}", "--upload-file", path)

    def sizes(self):
        """Returns the size of each snapshot, by name."""
        listing = ElementTree.fromstring(self._request(f"?list-type=2&prefix={quote(self.prefix, safe='')}%2F"))
        entries = listing.findall("{*}Contents")
        return {entry.findtext("{*}Key").rpartition("/")[2]: int(entry.findtext("{*}Size")) for entry in entries}

    def _request(self, path, *options):
        config = self.config
        command = ["curl", "-qsS", "--fail", "-m", "60", "-K", "-", *options]
        command += ["--aws-sigv4", f"aws:amz:{config['etcd-s3-region']}:s3"]
        if "etcd-s3-endpoint-ca" in config:
            command += ["--cacert", config["etcd-s3-endpoint-ca"]]
        login = f'user = "{config["etcd-s3-access-key"]}:{config["etcd-s3-secret-key"]}"'
        url = f"https://{config['etcd-s3-endpoint']}/{self.name}{path}"
        result = subprocess.run([*command, url], input=login, capture_output=True, text=True, check=False)
        if result.returncode:
            raise OSError(result.stderr.strip())
        return result.stdout
