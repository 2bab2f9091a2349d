"""The recovery agent: the part of `restore` and `backup list` that runs on a host.

hacluster sends these modules over SSH for each command, so the agent always matches the program
that drives it and nothing has to be installed first. `session` serves requests; `health` prints
one report for `status`; `temporary` is embedded in the script of the scheduled restore tests.
"""
