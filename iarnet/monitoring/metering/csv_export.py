"""Cost reports as CSV (RFC 4180)."""

import csv
import io
from datetime import UTC, datetime

from iarnet.models.token_usage import ModelUsage
from iarnet.monitoring.metering.reports import CostAmounts, CostReport, CostSubject

_SUBJECT = tuple(CostSubject.model_fields)
_AMOUNTS = tuple(CostAmounts.model_fields)
_COLUMNS = ("start", "end", *_SUBJECT, *_AMOUNTS, *(f"owner_{name}" for name in _AMOUNTS))


def format_csv(report: CostReport) -> str:
    """Return a header and one line per row, without a total. All groupings but `model` have the same columns."""
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerow(("start", "end", *ModelUsage.model_fields) if report.by == "model" else _COLUMNS)
    period = (_format_time(report.start), _format_time(report.end))
    for row in report.rows:
        subject = (_escape_formula(getattr(row, name) or "") for name in _SUBJECT)
        amounts = (getattr(each, name) if each else "" for each in (row.usage, row.owner_usage) for name in _AMOUNTS)
        writer.writerow((*period, *subject, *amounts))
    for usage in report.models:
        writer.writerow((*period, *(x if isinstance(x, int) else _escape_formula(x or "") for _, x in usage)))
    return text.getvalue()


def _format_time(time: datetime) -> str:
    return time.astimezone(UTC).isoformat().replace("+00:00", "Z")


def _escape_formula(text: str) -> str:
    """Keep a spreadsheet from evaluating text that a peer has chosen (OWASP, "CSV Injection").

    Some locales split fields at semicolons and then ignore the quotes, so separators are replaced as well.
    """
    plain = "".join(c if c.isprintable() and c not in ",;" else " " for c in text)
    return plain if not plain or plain[0].isalnum() else f"'{plain}"
