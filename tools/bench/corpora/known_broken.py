"""Corpus projects that fail to build or start with any tool, and why. They are listed but not scored."""

_WERKZEUG = "pins Flask 2.2 but not Werkzeug, whose current release is incompatible with it"
_INCOMPLETE = "contains only part of a repository and depends on the missing files"
_UNLOCKED = "has no lock file, and its version ranges now resolve to incompatible releases"

KNOWN_BROKEN = {
    "alizer/angularjs": _UNLOCKED,
    "alizer/beego": _INCOMPLETE,
    "alizer/double-components:frontend": _INCOMPLETE,
    "alizer/echo": _INCOMPLETE,
    "alizer/expressjs": _INCOMPLETE,
    "alizer/expressjs-env-logical-or": "crashes on an undeclared variable",
    "alizer/expressjs-variable": "fails every request because it uses an uninitialized logger",
    "alizer/flask": _WERKZEUG,
    "alizer/flask-port-assigned-variable": _WERKZEUG,
    "alizer/flask-port-string-value": _WERKZEUG,
    "alizer/golang-mux": "listens only on 127.0.0.1, which the analysis warns about",
    "alizer/nextjs-app": _INCOMPLETE,
    "alizer/nuxtjs-app": _UNLOCKED,
    "alizer/quarkus": "declares a data source without a database kind, which fails the Quarkus build",
    "alizer/reactjs": _INCOMPLETE,
    "alizer/reactjs-script": _INCOMPLETE,
    "alizer/spring": "has a parent POM that was never published",
    "alizer/spring-cloud": "fails to start because its configuration server is not configured",
    "alizer/svelte-app": _INCOMPLETE,
    "alizer/vertx-port-server": _INCOMPLETE,
    "alizer/vue-app": _INCOMPLETE,
    "alizer/weblogic-app": "needs a plugin that is not in any public repository",
    "nixpacks/node-pnpm-monorepo": "locks registry packages that have the same names as its workspace packages",
    "railpack/python-uv": "exits unless PATH starts with a directory specific to Railpack's image",
}
