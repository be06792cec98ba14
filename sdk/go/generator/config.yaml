package: api
generate:
  client: true
  models: true
output-options:
  name-normalizer: ToCamelCaseWithInitialisms
  skip-prune: true
  # Unlike a pointer, this type can tell an omitted field from null, which PATCH requests need.
  nullable-type: true
compatibility:
  always-prefix-enum-values: true
