import asyncio
import os
import sys

import asyncpg


async def main():
    connection = await asyncpg.connect(os.environ["URL"])
    print(await connection.fetchval(sys.argv[1]))
    await connection.close()


asyncio.run(main())
