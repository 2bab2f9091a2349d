"""Writes a GeoIP2 database that places one documentation network in North America."""

import sys

from mmdb_writer import MMDBWriter
from netaddr import IPSet

writer = MMDBWriter(database_type="GeoIP2-Country")
writer.insert_network(IPSet(["203.0.113.0/24"]), {"continent": {"code": "NA"}, "country": {"iso_code": "US"}})
writer.to_db_file(sys.argv[1])
