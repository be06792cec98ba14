"""Print the arguments of `make` for each job of the hosted workflow, as JSON: `hosted_jobs.py EVENT`."""

import json
import sys

from tiers import list_domains, select_journey_groups


def list_jobs(event: str) -> list[str]:
    """Return the tiers of CI with every group of journeys. Unless a change is being checked, add the other tiers."""
    jobs = ["test", "test-system"]
    jobs += [f"journeys GROUP={group}" for group in select_journey_groups("all")]
    if event not in ("push", "pull_request"):
        jobs += [f"test-slow ARGS={domain}" for domain in list_domains()]
        jobs.append("test-release")
    return jobs


if __name__ == "__main__":
    print(json.dumps(list_jobs(sys.argv[1])))
