import pytest

from iarnet.analysis.ecosystems.go.detector import GoDetector
from tests.unit.analysis.ecosystems.detection import (
    detect,
    env_values,
    evidence_for,
    first_port,
    optional_env,
    package_json,
    required_env,
    try_detect,
    warning_codes,
)

DETECTOR = GoDetector()
MODULE = """module example.org/shop

go 1.23

require (
	github.com/gin-gonic/gin v1.9.0
	github.com/lib/pq v1.10.0
	golang.org/x/sys v0.1.0 // indirect
)

require github.com/redis/go-redis/v9 v9.1.0
"""


def main_source(body: str, *imports: str) -> str:
    lines = "".join(f'\t"{name}"\n' for name in imports)
    return f"package main\n\nimport (\n{lines})\n\nfunc main() {{\n\t{body}\n}}\n"


def module(body: str, *imports: str, **more: str) -> dict[str, str]:
    return {"go.mod": MODULE, "go.sum": "", "main.go": main_source(body, *imports), **more}


@pytest.mark.parametrize("files", [{}, {"lib.go": "package lib\n"}, {"a/go.mod": MODULE}])
def test_ignores_other_directories(files: dict[str, str]) -> None:
    assert try_detect(DETECTOR, files) is None


def test_loose_sources_get_go_mod_init() -> None:
    profile = detect(DETECTOR, {"main.go": main_source("println(1)")})
    assert (profile.kind, profile.start_command) == ("job", "./app")
    assert '"go", "mod", "init"' in (profile.generated_dockerfile or "")


@pytest.mark.parametrize(
    ("body", "imports", "framework", "expected_port", "protocol"),
    [
        ('http.ListenAndServe(":8001", nil)', ("net/http",), None, 8001, "http"),
        ("s := http.Server{\n\t\tAddr: \":8002\",\n\t}\n\ts.ListenAndServe()", ("net/http",), None, 8002, "http"),
        ("r := gin.Default()\n\tr.Run()", ("github.com/gin-gonic/gin",), "gin", 8080, "http"),
        ('r := gin.Default()\n\tr.Run(":8003")', ("github.com/gin-gonic/gin",), "gin", 8003, "http"),
        ('e := echo.New()\n\te.Start(":8004")', ("github.com/labstack/echo/v4",), "echo", 8004, "http"),
        ('a := fiber.New()\n\ta.Listen(":8005")', ("github.com/gofiber/fiber/v2",), "fiber", 8005, "http"),
        ('r := chi.New()\n\thttp.ListenAndServe(":8006", r)', ("github.com/go-chi/chi/v5",), "chi", 8006, "http"),
        ('l, _ := net.Listen("tcp", ":8007")', ("google.golang.org/grpc",), "grpc", 8007, "grpc"),
        ('port := os.Getenv("PORT")\n\tif port == "" {\n\t\tport = "8008"\n\t}\n\thttp.ListenAndServe(":"+port, nil)',
         ("net/http",), None, 8008, "http"),
        ('http.ListenAndServe(":"+getEnv("PORT", "8009"), nil)', ("net/http",), None, 8009, "http"),
        ('a := flag.String("addr", ":8010", "")\n\thttp.ListenAndServe(*a, nil)', ("flag",), None, 8010, "http"),
        ('const port = 8011\n\thttp.ListenAndServe(fmt.Sprintf(":%d", port), nil)', ("fmt",), None, 8011, "http"),
        ('http.ListenAndServe(os.Getenv("ADDR"), nil)', ("os",), None, 8080, "http"),
    ],
)  # fmt: skip
def test_servers(
    body: str, imports: tuple[str, ...], framework: str | None, expected_port: int, protocol: str
) -> None:
    profile = detect(DETECTOR, module(body, *imports))
    assert (profile.framework, profile.kind, first_port(profile)) == (framework, "api", expected_port)
    assert profile.ports[0].protocol == protocol
    assert profile.start_command == "./shop"
    assert evidence_for(profile, "start_command")[1] == "main.go"


@pytest.mark.parametrize(
    "flag",
    [
        'flag.Int("port", 8081, "where to listen")',
        'cmd.Flags().IntP("port", "p", 8081, "where to listen")',
        'cmd.PersistentFlags().StringVar(&addr, "listen-addr", ":8081", "where to listen")',
        'viper.SetDefault("server.port", 8081)',
    ],
)
def test_flag_default_sets_the_port(flag: str) -> None:
    assert first_port(detect(DETECTOR, module(f"{flag}\nhttp.ListenAndServe(addr, nil)", "net/http"))) == 8081


def test_address_variable_gets_a_colon_prefix() -> None:
    assert env_values(detect(DETECTOR, module('http.ListenAndServe(os.Getenv("LISTEN_ADDR"), nil)', "os"))) == {
        "LISTEN_ADDR": ":8080"
    }
    assert env_values(detect(DETECTOR, module('http.ListenAndServe(":"+os.Getenv("PORT"), nil)', "os"))) == {
        "PORT": "8080"
    }


def test_detects_environment_variables() -> None:
    body = (
        'a := os.Getenv("PLAIN")\n\tb := getEnv("DEFAULTED", "x")\n\tc := mustGetenv("SURE")\n'
        '\td := os.Getenv("CHECKED")\n\tif d == "" {\n\t\tlog.Fatal("no")\n\t}\n'
        '\te, ok := os.LookupEnv("LOOKED_UP")\n\tos.Setenv("WRITTEN", "1")'
    )
    tags = (
        'package main\n\ntype C struct {\n\tA string `env:"TAGGED,required"`\n\tB int `env:"OTHER" default:"y"`\n}\n'
    )
    profile = detect(DETECTOR, module(body, "os", **{"config.go": tags}))
    assert required_env(profile) == {"SURE", "CHECKED", "TAGGED"}
    assert optional_env(profile) == {"PLAIN", "DEFAULTED", "LOOKED_UP", "OTHER"}
    assert evidence_for(profile, "env.OTHER") == ("y", "config.go", 5)


def test_excludes_indirect_dependencies() -> None:
    names = {"github.com/gin-gonic/gin", "github.com/lib/pq", "github.com/redis/go-redis/v9"}
    assert detect(DETECTOR, module("")).dependencies == names


def test_includes_imported_dependency_marked_indirect() -> None:
    drivers = "\nrequire gorm.io/driver/mysql v1.5.0 // indirect\nrequire gorm.io/gorm v1.25.0 // indirect\n"
    files = module("", "gorm.io/driver/mysql") | {"go.mod": MODULE + drivers}
    assert "gorm.io/driver/mysql" in detect(DETECTOR, files).dependencies
    assert "gorm.io/gorm" not in detect(DETECTOR, files).dependencies


MULTI_COMMAND_MODULE = {
    "go.mod": MODULE,
    "cmd/server/main.go": main_source(
        'http.ListenAndServe(fmt.Sprintf(":%d", cfg.Port), nil)', "example.org/shop/internal/config"
    ),
    "cmd/consumer/main.go": main_source('q := os.Getenv("QUEUE_URL")\n\tfor {\n\t}'),
    "cmd/admincli/main.go": main_source(""),
    "cmd/migrate/main.go": main_source(""),
    "internal/config/config.go": "package config\n\ntype C struct {\n"
    '\tPort int `env:"PORT" envDefault:"8088"`\n\tURL string `env:"DATABASE_URL,required"`\n}\n',
}


def test_each_main_package_has_its_own_environment_variables() -> None:
    profile = detect(DETECTOR, MULTI_COMMAND_MODULE)
    assert (profile.start_command, first_port(profile), profile.kind) == ("./server", 8088, "api")
    assert required_env(profile) == {"DATABASE_URL"}
    assert [(w.start_command, w.kind, w.ports) for w in profile.workers] == [("./consumer", "worker", ())]
    assert optional_env(profile.workers[0]) == {"QUEUE_URL"}
    assert '"./cmd/consumer"' in (profile.workers[0].generated_dockerfile or "")


def test_detects_main_package_in_a_subdirectory() -> None:
    profile = detect(DETECTOR, MULTI_COMMAND_MODULE, "cmd/consumer")
    assert (profile.root, profile.context, profile.start_command) == ("cmd/consumer", ".", "./consumer")
    assert try_detect(DETECTOR, MULTI_COMMAND_MODULE, "internal/config") is None


@pytest.mark.parametrize(
    ("start", "package", "binary", "command"),
    [
        ("bin/consumer -v", "./cmd/consumer", "/app/bin/consumer", '["bin/consumer", "-v"]'),
        ("./server --port 8099", "./cmd/server", "/app/server", '["./server", "--port", "8099"]'),
        ("go run ./cmd/consumer -v", "./cmd/consumer", "/app/consumer", '["./consumer", "-v"]'),
        ("go run cmd/server/main.go", "./cmd/server", "/app/server", '["./server"]'),
        ("/app/server", "./cmd/server", "/app/server", '["/app/server"]'),
    ],
)
def test_declared_command_selects_the_main_package(start: str, package: str, binary: str, command: str) -> None:
    dockerfile = detect(DETECTOR, MULTI_COMMAND_MODULE, start=start).generated_dockerfile or ""
    assert f'"{package}"]' in dockerfile
    assert f'["/out/program", "{binary}"]' in dockerfile
    assert f"CMD {command}" in dockerfile


@pytest.mark.parametrize(
    ("body", "path"),
    [
        ('http.HandleFunc("/healthz", h)', "/healthz"),
        ('mux.HandleFunc("GET /health", h)', "/health"),
        ('r.GET("/ping", h)', "/ping"),
        ('api := r.Group("/api")\n\tapi.GET("/health", h)', None),
        ('http.HandleFunc("/orders", h)', None),
    ],
)
def test_health_routes(body: str, path: str | None) -> None:
    profile = detect(DETECTOR, module(f'{body}\n\thttp.ListenAndServe(":80", nil)'))
    assert (profile.health.path if profile.health else None) == path


def test_kinds() -> None:
    web = detect(DETECTOR, module('http.Handle("/", http.FileServer(d))\n\thttp.ListenAndServe(":80", nil)'))
    loop = detect(DETECTOR, module("for {\n\t}"))
    once = detect(DETECTOR, module("fmt.Println(1)"))
    assert [web.kind, loop.kind, once.kind] == ["web", "worker", "job"]


def test_warns_about_loopback_listener() -> None:
    assert warning_codes(detect(DETECTOR, module('http.ListenAndServe("localhost:8080", nil)'))) == ["loopback"]


@pytest.mark.parametrize(
    ("directive", "image"),
    [
        ("go 1.23", "1.23"),
        ("go 1.22.5\ntoolchain go1.24.1", "1.24"),
        ("go 1.13", "1.21"),
        ("go 1.99", "1"),
        ("", "1.24"),
    ],
)
def test_versions(directive: str, image: str) -> None:
    files = {"go.mod": f"module example.org/x\n{directive}\n", "main.go": main_source("")}
    assert (detect(DETECTOR, files).generated_dockerfile or "").startswith(f"FROM golang:{image} AS build\n")


def test_dockerfile_handles_cgo_vendoring_and_replace_directives() -> None:
    sqlite = MODULE + "require github.com/mattn/go-sqlite3 v1.14.0\n"
    assert "CGO_ENABLED=1" in (
        detect(DETECTOR, {"go.mod": sqlite, "main.go": main_source("")}).generated_dockerfile or ""
    )
    dialect = 'package db\n\nimport _ "github.com/jinzhu/gorm/dialects/sqlite"\n'
    gorm_files = {"go.mod": MODULE, "db/db.go": dialect, "main.go": main_source("", "example.org/shop/db")}
    assert "CGO_ENABLED=1" in (detect(DETECTOR, gorm_files).generated_dockerfile or "")
    assert "download" not in (detect(DETECTOR, module("", **{"vendor/modules.txt": ""})).generated_dockerfile or "")
    replacing = MODULE + "replace example.org/lib => ../lib\n"
    profile = detect(DETECTOR, {"svc/go.mod": replacing, "svc/main.go": main_source(""), "lib/go.mod": MODULE}, "svc")
    assert profile.context == "."
    assert "COPY . /src" in (profile.generated_dockerfile or "")


def test_binary_does_not_replace_a_directory_of_its_name() -> None:
    profile = detect(DETECTOR, module("", **{"shop/page.html": "x"}))
    assert profile.start_command == "./bin/shop"
    assert '"/app/bin/shop"]' in (profile.generated_dockerfile or "")


def test_reads_variables_from_the_tags_of_viper_settings() -> None:
    body, more = 'viper.SetConfigName("app")', {"app.env": "PORT=8000\n"}
    tags = 'package main\n\ntype C struct {\n\tHost string `mapstructure:"SHOP_HOST"`\n}\n'
    profile = detect(DETECTOR, module(body, "os", **more, **{"config.go": tags}))
    assert optional_env(profile) == {"SHOP_HOST"}


def test_library_is_not_runnable() -> None:
    assert not detect(DETECTOR, {"go.mod": MODULE, "shop.go": "package shop\n"}).runnable


@pytest.mark.parametrize("text", ["", "module", "module \x7f\n", "module a b c\nrequire ("])
def test_broken_manifests(text: str) -> None:
    assert detect(DETECTOR, {"go.mod": text, "main.go": main_source("")}).start_command


def test_packages_are_scanned_in_a_deterministic_order() -> None:
    names = [f"p{number}" for number in range(12)]
    packages = {f"{name}/a.go": f'package {name}\nvar X = os.Getenv("{name.upper()}")\n' for name in names}
    main = main_source("", *(f"example.org/shop/{name}" for name in reversed(names)))
    profile = detect(DETECTOR, {"go.mod": MODULE, "main.go": main, **packages})
    assert [clue.field for clue in profile.evidence if clue.field.startswith("env.")] == sorted(
        f"env.{name.upper()}" for name in names
    )


def frontend_files(output: str = "dist", **scripts: str) -> dict[str, str]:
    build = {"build": "vite build", **scripts}
    return {
        "ui/package.json": package_json(scripts=build, devDependencies={"vite": "6"}),
        "ui/index.html": '<script type="module" src="/src/main.ts"></script>',
        "ui/vite.config.ts": f"export default {{build: {{outDir: '{output}'}}}}",
    }


EMBED_SOURCE = 'package ui\n\nimport "embed"\n\n//go:embed {}\nvar box embed.FS\n'
SERVER_MODULE = module('http.ListenAndServe(":80", nil)', "net/http", "example.org/shop/ui", "example.org/shop/web")


@pytest.mark.parametrize(
    ("files", "output", "target"),
    [
        ({"ui/serve.go": EMBED_SOURCE.format("build/*"), **frontend_files("build")}, "/app/build", "ui/build"),
        (
            {"ui/serve.go": EMBED_SOURCE.format("all:dist"), **frontend_files(), "ui/dist/index.html": "soon"},
            "/app/dist",
            "ui/dist",
        ),
        ({"web/web.go": EMBED_SOURCE.format("site"), **frontend_files()}, "/app/dist", "web/site"),
        ({"web/web.go": EMBED_SOURCE.format("site"), **frontend_files("../web/site")}, "/web/site", "web/site"),
        (
            {
                "web/web.go": EMBED_SOURCE.format("x site"),
                **frontend_files(release="vite build --outDir=../web/site"),
            },
            "/web/site",
            "web/site",
        ),
    ],
    ids=[
        "embedded in place",
        "placeholder page",
        "copied by hand",
        "written to the target",
        "written by another script",
    ],
)
def test_builds_embedded_frontend_first(files: dict[str, str], output: str, target: str) -> None:
    profile = detect(DETECTOR, {**SERVER_MODULE, **files})
    assert profile.generated_dockerfile
    assert "FROM node:22-slim AS pages\n" in profile.generated_dockerfile
    assert f'COPY --from=pages ["{output}", "/src/{target}"]\nRUN --mount=type=cache,' in profile.generated_dockerfile
    assert ('"release"]' in profile.generated_dockerfile) == ("release" in files["ui/package.json"])
    assert profile.frontend_dirs == {"ui"}


def test_skips_committed_or_unrelated_frontend() -> None:
    committed = {"ui/serve.go": EMBED_SOURCE.format("dist"), **frontend_files(), "ui/dist/assets/x.js": ""}
    assert "AS pages" not in (detect(DETECTOR, {**SERVER_MODULE, **committed}).generated_dockerfile or "")
    assert detect(DETECTOR, {**SERVER_MODULE, **committed}).frontend_dirs == {"ui"}
    unrelated = {"web/web.go": EMBED_SOURCE.format("*.sql"), **frontend_files()}
    assert detect(DETECTOR, {**SERVER_MODULE, **unrelated}).frontend_dirs == frozenset()


COBRA = """package main

import "github.com/spf13/cobra"

var rootCmd = &cobra.Command{{
	Use:  "shop",
	Long: `Shops {{and more`,
	{root}
}}

var serveCmd = &cobra.Command{{
	Use: "serve [address]",
	RunE: func(cmd *cobra.Command, args []string) error {{ return http.ListenAndServe(":80", nil) }},
}}

func main() {{ rootCmd.Execute() }}
"""
URFAVE = """package main

import "github.com/urfave/cli/v2"

func main() {{
	app := &cli.App{{
		Flags:    []cli.Flag{{&cli.StringFlag{{Name: "server"}}}},
		Commands: []*cli.Command{{{{Name: "web", Action: func(c *cli.Context) error {{ return serve() }}}}}},
		{root}
	}}
	app.Run(os.Args)
}}
"""


@pytest.mark.parametrize(
    ("code", "root", "start"),
    [
        (COBRA, "", "./shop serve"),
        (COBRA, "Run: func(cmd *cobra.Command, args []string) { cmd.Help() },", "./shop serve"),
        (COBRA, "Run: func(cmd *cobra.Command, args []string) { start() },", "./shop"),
        (URFAVE, "", "./shop web"),
        (URFAVE, "Action: start,", "./shop"),
    ],
)
def test_adds_serve_subcommand_if_root_command_only_prints_usage(code: str, root: str, start: str) -> None:
    assert detect(DETECTOR, {"go.mod": MODULE, "main.go": code.format(root=root)}).start_command == start


@pytest.mark.parametrize(
    ("path", "directory"),
    [
        ("./data/../kept/shop.db", "/app/kept"),
        ("data/shop.sqlite3", "/app/data"),
        ("/var/lib/shop/shop.db?_fk=1", "/var/lib/shop"),
    ],
)
def test_creates_directory_for_sqlite_file(path: str, directory: str) -> None:
    files = module(f'sql.Open("sqlite3", "{path}")')
    assert f"\nRUN mkdir -p {directory} && chown 10001:10001 {directory}\n" in (
        detect(DETECTOR, files).generated_dockerfile or ""
    )


def test_pocketbase_serves_on_all_interfaces() -> None:
    profile = detect(DETECTOR, module("pocketbase.New().Start()", "github.com/pocketbase/pocketbase"))
    assert (profile.framework, profile.start_command) == (
        "pocketbase",
        "./shop serve --http=0.0.0.0:8090 --dir=pb_data",
    )
    assert first_port(profile) == 8090


def test_declared_serve_subcommand_is_not_a_job() -> None:
    files = module("execute()")
    assert detect(DETECTOR, files).kind == "job"
    assert detect(DETECTOR, files, start="/entrypoint shop serve /etc/shop.yaml").kind == "api"


def test_server_precedes_workers_and_has_only_its_own_dependencies() -> None:
    server = main_source('http.ListenAndServe(":80", nil)', "net/http")
    helper = main_source('http.ListenAndServe(":81", nil)', "net/http", "github.com/lib/pq")
    files = {"go.mod": MODULE, "cmd/agent/main.go": helper, "cmd/hub/main.go": server, "cmd/cron/main.go": helper}
    profile = detect(DETECTOR, files)
    assert [profile.start_command, *(worker.start_command for worker in profile.workers)] == ["./hub", "./cron"]
    assert "github.com/lib/pq" not in profile.dependencies
