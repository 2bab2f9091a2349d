#!/bin/sh
echo "hello ${TITLE:?}"
