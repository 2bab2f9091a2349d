"""The programs that hacluster runs on nodes, with a subpackage for each product.

Each program is a module that runs as `__main__`, through its launcher on the node or through `loader`.
"""
