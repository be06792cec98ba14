package_name_override: generated
literal_enums: true
content_type_overrides:
  application/x-ndjson: text/plain
post_hooks:
  - ruff check --isolated --no-cache --no-respect-gitignore --fix-only --select F401,I .
  - ruff format --isolated --no-cache --no-respect-gitignore --line-length 120 .
