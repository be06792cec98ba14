# The hooks run the programs in .venv, so their versions are those of requirements.lock and of `make check`.
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/ruff check --fix --force-exclude
        language: system
        types: [python]
        require_serial: true
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --force-exclude
        language: system
        types: [python]
        require_serial: true
      - id: mypy
        name: mypy
        entry: .venv/bin/mypy --strict
        language: system
        files: ^(iarnet|workflows|activities|workers|api|tools)/.*\.py$
        pass_filenames: false
      - id: import-linter
        name: import contracts
        entry: .venv/bin/lint-imports --no-logo
        language: system
        files: ^(iarnet|workflows|activities|workers|api)/.*\.py$
        pass_filenames: false
      - id: console
        name: tsc and Biome
        entry: .venv/bin/python tools/setup/console.py check
        language: system
        files: ^web/
        pass_filenames: false
