"""Deploy a repository, print the first line of its log, and delete the application.

Usage: IARNET_SERVER=URL IARNET_TOKEN=TOKEN python deploy_async.py GIT_URL NAME
"""

import asyncio
import os
import sys

from iarnet_client import AsyncClient, IarnetError
from iarnet_client.generated.api.applications import create_app, delete_app
from iarnet_client.generated.api.changes import deploy_app
from iarnet_client.generated.models import CreateAppBody


async def main(git_url: str, name: str) -> None:
    """Run the example."""
    async with AsyncClient(os.environ["IARNET_SERVER"], os.environ["IARNET_TOKEN"]) as client:
        created = await create_app.asyncio(client=client, body=CreateAppBody(url=git_url, name=name))
        try:
            await client.wait_for_run(created)
            progress = await client.wait_for_run(await deploy_app.asyncio(name, client=client))
            print(f"deployed revision {progress.revision}")
            async for line in client.follow_logs(name):
                print(f"{line.component}: {line.text}")
                break
        finally:
            await client.wait_for_run(await delete_app.asyncio(name, client=client, keep_data=False))
            print(f"deleted {name}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        asyncio.run(main(*sys.argv[1:]))
    except IarnetError as error:
        sys.exit(str(error))
