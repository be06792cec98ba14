"""Routes that parse env files and change the variables of several scopes."""

import httpx
import pytest

pytestmark = pytest.mark.usefixtures("shop")

ENV = "/api/v1/apps/shop/env"


async def test_env_file_is_parsed_and_not_stored(client: httpx.AsyncClient) -> None:
    before = (await client.get(ENV)).json()
    text = "# comment\r\nexport HOST=db\r\nURL=http://${HOST}\nPRICE='$five'\nKEY=\"a\nb\"\nEMPTY="
    found = (await client.post(f"{ENV}/parse", json={"text": text})).json()
    assert found == {"env": {"HOST": "db", "URL": "http://db", "PRICE": "$five", "KEY": "a\nb", "EMPTY": ""}}
    assert (await client.get(ENV)).json() == before


@pytest.mark.parametrize(
    ("text", "line"),
    [
        pytest.param("A=1\nhunter2", 2, id="no-value"),
        pytest.param("A=$hunter2", 1, id="unset-reference"),
        pytest.param("A=hunter2\n" + "A=$A$A\n" * 22, 19, id="exponential"),
        pytest.param("A=" + "${" * 5000, 1, id="quadratic"),
    ],
)
async def test_invalid_line_is_located_but_not_quoted(client: httpx.AsyncClient, text: str, line: int) -> None:
    response = await client.post(f"{ENV}/parse", json={"text": text})
    assert (response.status_code, response.json()["where"]) == (400, f".env:{line}")
    assert "hunter2" not in response.text
