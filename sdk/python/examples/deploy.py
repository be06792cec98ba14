"""Deploy a repository, print the first line of its log, and delete the application.

Usage: IARNET_SERVER=URL IARNET_TOKEN=TOKEN python deploy.py GIT_URL NAME
"""

import os
import sys

from iarnet_client import Client, IarnetError
from iarnet_client.generated.api.applications import create_app, delete_app
from iarnet_client.generated.api.changes import deploy_app
from iarnet_client.generated.models import CreateAppBody


def main(git_url: str, name: str) -> None:
    """Run the example."""
    with Client(os.environ["IARNET_SERVER"], os.environ["IARNET_TOKEN"]) as client:
        created = create_app.sync(client=client, body=CreateAppBody(url=git_url, name=name))
        try:
            client.wait_for_run(created)
            progress = client.wait_for_run(deploy_app.sync(name, client=client))
            print(f"deployed revision {progress.revision}")
            for line in client.follow_logs(name):
                print(f"{line.component}: {line.text}")
                break
        finally:
            client.wait_for_run(delete_app.sync(name, client=client, keep_data=False))
            print(f"deleted {name}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except IarnetError as error:
        sys.exit(str(error))
