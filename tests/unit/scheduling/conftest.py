from tests.unit.api.conftest import api_context

__all__ = ["api_context"]
