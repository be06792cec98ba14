"""Small Compose projects, and what to observe in each of them."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from textwrap import dedent, indent


@dataclass(frozen=True)
class Project:
    """A repository and the observations that must be equal under Docker Compose and IARNet.

    Attributes:
        files: Path -> content.
        probes: Label -> `SERVICE: SHELL COMMAND`. The command must succeed and print something under Docker Compose.
        requests: Label -> `SERVICE:PORT/PATH`, requested from the host at the published port.
        update: Path -> content of a second commit, which is deployed after `probes` ran. It also changes `RELEASE`.
        probes_after_update: Like `probes`, after the second deployment.
        reported: Label of an observation that differs -> text of the warning that `iarnet plan` prints about it.
    """

    files: Mapping[str, str]
    probes: Mapping[str, str] = field(default_factory=dict)
    requests: Mapping[str, str] = field(default_factory=dict)
    update: Mapping[str, str] = field(default_factory=dict)
    probes_after_update: Mapping[str, str] = field(default_factory=dict)
    reported: Mapping[str, str] = field(default_factory=dict)


def compose(text: str, **files: str) -> dict[str, str]:
    """Return the files of a project; `*idle` and `*server` are available as YAML anchors."""
    return {"compose.yaml": _ANCHORS + dedent(text), **{name: dedent(content) for name, content in files.items()}}


_ANCHORS = """\
x-idle: &idle
  image: busybox:stable
  init: true
  mem_limit: 32m
  labels: {RELEASE: "1"}
  command: sleep 100000
x-server: &server
  <<: *idle
  command: sh -c 'mkdir -p /www && echo "$$PAGE" > /www/index.html && exec httpd -f -p "$${LISTEN:-8080}" -h /www'
"""
_ECHO = """\
#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
echo "$PAGE $REQUEST_METHOD $REQUEST_URI host=$HTTP_HOST custom=$HTTP_X_CUSTOM"
head -c "${CONTENT_LENGTH:-0}"
"""
_ECHO_IMAGE = {
    "echo/Dockerfile": "FROM busybox:stable\nCOPY echo /www/cgi-bin/\n"
    "RUN chmod +x /www/cgi-bin/echo && echo index > /www/index.html\n"
    'EXPOSE 8080\nCMD ["httpd", "-f", "-p", "8080", "-h", "/www"]\n',
    "echo/echo": _ECHO,
}
_MANY = [f"s{number}" for number in range(18)]


def get(url: str, *options: str) -> str:
    """Return a shell command that prints the body of `url`."""
    return " ".join(("timeout 10 wget -q -O -", *options, url))


PROJECTS: Mapping[str, Project] = {
    "published-http": Project(
        compose(
            """
            services:
              web: {build: echo, init: true, ports: ["8080"], environment: {PAGE: web}}
            """
        )
        | _ECHO_IMAGE,
        requests={
            "page": "web:8080/",
            "not found": "web:8080/missing",
            "query": "web:8080/cgi-bin/echo/a%2Fb//c?x=%20&y=;",
        },
    ),
    "two-published-ports": Project(
        compose(
            """
            services:
              web:
                <<: *idle
                command: sh -c 'mkdir /a /b; echo a > /a/index.html; echo b > /b/index.html;
                  httpd -p 9090 -h /b; exec httpd -f -p 8080 -h /a'
                ports: ["8080", "127.0.0.1::9090"]
            """
        ),
        requests={"first": "web:8080/", "loopback": "web:9090/"},
    ),
    "host-header": Project(
        compose(
            """
            services:
              one: {build: echo, init: true, environment: {PAGE: one}}
              two: {build: echo, init: true, environment: {PAGE: two}}
              client: {<<: *idle, depends_on: [one, two]}
            """
        )
        | _ECHO_IMAGE,
        probes={
            "own name": "client: " + get("one:8080/cgi-bin/echo"),
            "foreign name": "client: " + get("one:8080/cgi-bin/echo", "--header 'Host: shop.example'"),
            "name of the other": "client: " + get("one:8080/cgi-bin/echo", "--header 'Host: two:8080'"),
            "body": "client: " + get("two:8080/cgi-bin/echo", "--header 'X-Custom: a b' --post-data k=v"),
            "HTTP/1.0": r"""client: nc two 8080 -e sh -c 'printf "GET / HTTP/1.0\r\n\r\n"; cat >/x'; tail -1 /x""",
            "half-close": r"client: printf 'GET /cgi-bin/echo HTTP/1.0\r\n\r\n' | nc two 8080 | tail -n 1",
        },
        reported={"half-close": "half-closes its connection"},
    ),
    "nginx-upstream": Project(
        compose(
            """
            services:
              one: {<<: *server, environment: {PAGE: one}, expose: [8080]}
              two: {<<: *server, environment: {PAGE: two}, expose: [8080]}
              front:
                image: nginx:stable
                ports: ["80"]
                depends_on: [one, two]
                volumes: ["./front.conf:/etc/nginx/conf.d/default.conf:ro"]
            """,
            **{
                "front.conf": """
                upstream backend { server one:8080; }
                server {
                  listen 80;
                  location /upstream/ { proxy_pass http://backend/; }
                  location /forwarded/ { proxy_set_header Host $host; proxy_pass http://two:8080/; }
                }
                """
            },
        ),
        requests={"upstream block": "front:80/upstream/", "forwarded host": "front:80/forwarded/"},
    ),
    "many-on-one-port": Project(
        compose(
            "services:\n"
            + indent(
                "".join(
                    f"{name}: {{<<: *server, environment: {{PAGE: {name}}}, expose: [8080]}}\n" for name in _MANY
                ),
                "  ",
            )
        ),
        probes={"each": f"s0: for name in {' '.join(_MANY)}; do {get('$name:8080', '--header Host:x')}; done"},
    ),
    "undeclared-ports": Project(
        compose(
            """
            services:
              silent: {<<: *server, environment: {PAGE: silent, LISTEN: "7001"}}
              partly:
                <<: *idle
                command: sh -c 'mkdir /w; echo 2 > /w/index.html; httpd -p 7002 -h /w; exec httpd -f -p 8080 -h /w'
                expose: [8080]
              client: {<<: *idle, depends_on: [silent, partly]}
            """
        ),
        probes={"no port declared": "client: " + get("silent:7001"), "second port": "client: " + get("partly:7002")},
    ),
    "aliases": Project(
        compose(
            """
            services:
              my_api:
                <<: *server
                environment: {PAGE: api}
                expose: [8080]
                hostname: api-host
                container_name: differential-api
                networks: {default: {aliases: [api.internal]}}
              client: {<<: *idle, links: ["my_api:linked"]}
            """
        ),
        probes={
            name: "client: " + get(f"{name}:8080")
            for name in ("my_api", "MY_API", "api-host", "differential-api", "api.internal", "linked")
        }
        | {"hostname": "my_api: hostname", "own name": "my_api: " + get("my_api:8080")},
    ),
    "no-depends-on": Project(
        compose(
            """
            services:
              left: {<<: *server, environment: {PAGE: left}, expose: [8080]}
              right: {<<: *server, environment: {PAGE: right, LISTEN: "8081"}, expose: [8081]}
              worker: *idle
            """
        ),
        probes={
            "left to right": "left: " + get("right:8081"),
            "right to left": "right: " + get("left:8080"),
            "service without ports": "left: nc -w 1 worker 1 2>&1 | grep -c 'bad address' || true",
            "unknown name": "left: nc -w 1 nobody.invalid 1 2>&1 | grep -c 'bad address' || true",
        },
    ),
    "dns-lookup": Project(
        compose(
            """
            services:
              api: {<<: *server, environment: {PAGE: api}, expose: [8080]}
              front:
                image: nginx:stable
                ports: ["80"]
                depends_on: [api]
                volumes: ["./front.conf:/etc/nginx/conf.d/default.conf:ro"]
            """,
            **{
                "front.conf": """
                server {
                  listen 80;
                  resolver 127.0.0.11 ipv6=off;
                  resolver_timeout 3s;
                  location / { set $target api; proxy_pass http://$target:8080; }
                }
                """
            },
        ),
        requests={"resolver directive": "front:80/"},
    ),
    "raw-tcp-and-udp": Project(
        compose(
            """
            services:
              first: &raw
                <<: *idle
                image: python:3.12-slim
                command: python /raw.py first
                configs: [{source: raw, target: /raw.py}]
                expose: [7000, 7000/udp]
                healthcheck: {test: [CMD, test, -e, /tmp/ready], interval: 1s, retries: 60}
              second: {<<: *raw, command: python /raw.py second}
              client: {<<: *idle, depends_on: [first, second]}
            configs: {raw: {file: raw.py}}
            """,
            **{
                "raw.py": """
                import socket, sys
                name, udp = sys.argv[1].encode(), socket.socket(type=socket.SOCK_DGRAM)
                if sys.argv[2:]:
                    udp.settimeout(10)
                    udp.sendto(b"ping", (sys.argv[1], 7000))
                    sys.exit(print(udp.recv(99)))
                import threading
                udp.bind(("", 7000))
                tcp = socket.create_server(("", 7000))
                def answer():
                    while True:
                        udp.sendto(name, udp.recvfrom(99)[1])
                threading.Thread(target=answer).start()
                open("/tmp/ready", "w").close()
                while True:
                    with tcp.accept()[0] as connection:
                        connection.send(name + b" speaks first")
                """
            },
        ),
        probes={
            "server speaks first": "client: for n in first second; do nc $n 7000 -e sh -c 'cat >>/x'; done; cat /x",
            "datagram": "first: python /raw.py second send",
        },
    ),
    "separate-networks": Project(
        compose(
            """
            services:
              db: {<<: *server, environment: {PAGE: db}, expose: [8080], networks: [back]}
              api: {<<: *idle, networks: [back, front], depends_on: [db]}
              edge: {<<: *idle, networks: [front], depends_on: [db]}
            networks: {back: {}, front: {}}
            """
        ),
        probes={"shared network": "api: " + get("db:8080"), "isolation": f"edge: {get('db:8080')} || echo isolated"},
        reported={"isolation": "share one network"},
    ),
    "extra-hosts": Project(
        compose(
            """
            services:
              app: {<<: *idle, extra_hosts: ["legacy.example:192.0.2.7", "other.example=192.0.2.8"]}
            """
        ),
        probes={"entries": "app: grep example /etc/hosts | sort"},
    ),
    "replicas": Project(
        compose(
            """
            services:
              api: {<<: *server, environment: {PAGE: api}, expose: [8080], deploy: {replicas: 3}}
              client: {<<: *idle, depends_on: [api]}
            """
        ),
        probes={"responses": f"client: for n in 1 2 3 4 5 6; do {get('api:8080')}; done"},
    ),
    "environment-values": Project(
        compose(
            r"""
            services:
              app:
                <<: *idle
                environment:
                  T_EMPTY: ""
                  T_NUMBER: 7
                  T_FLOAT: 1.5
                  PADDED: 007
                  T_BOOL: true
                  T_YES: yes
                  T_DOLLAR: a$$b
                  T_LINES: "one\ntwo"
                  T_UNICODE: grüße
                  T_UNSET:
              listed: {<<: *idle, environment: ["T_EQUALS=a=b", "T_QUOTED='q'", "T_SPACE= x ", T_FROM_FILE]}
            """,
            **{".env": "T_FROM_FILE=dotenv\nT_UNUSED=hidden\n"},
        ),
        probes={
            "mapping": 'app: env | grep ^T_ | sort; echo "$T_LINES"',
            "list": "listed: env | grep ^T_ | sort | sed 's/$/|/'",
            "unquoted number": "app: echo $PADDED",
        },
        reported={"unquoted number": "PADDED is passed as written"},
    ),
    "no-added-variables": Project(
        compose(
            """
            services:
              api: {<<: *idle, command: httpd -f -p 8080, expose: [8080]}
              web:
                <<: *idle
                command: httpd -f -p 8080
                ports: ["8080"]
                depends_on: [api]
                environment: {API_URL: "http://api:8080", SELF: "http://localhost:8080", SECRET_KEY: changeme}
            """
        ),
        probes={
            "all": "web: env | grep -v -e ^HOSTNAME= -e ^SECRET_KEY= | sort",
            "placeholder": "web: echo $SECRET_KEY",
        },
        reported={"placeholder": "SECRET_KEY has no secret value"},
    ),
    "env-files": Project(
        compose(
            """
            services:
              app:
                <<: *idle
                env_file: [base.env, {path: extra.env}, {path: absent.env, required: false}]
                environment: {T_WINNER: environment}
            """,
            **{
                "base.env": r"""
                # comment
                T_WINNER=base
                T_ORDER=base
                T_SINGLE='no $T_ORDER # here'
                T_DOUBLE="tab\there ${T_ORDER}"
                T_COMMENT=value # comment
                export T_EXPORTED=yes
                """,
                "extra.env": "T_ORDER=extra\nT_REFERENCE=${T_EXPORTED}-${T_NONE:-default}\n",
            },
        ),
        probes={"values": "app: env | grep ^T_ | sort"},
    ),
    "interpolation": Project(
        compose(
            """
            services:
              app:
                <<: *idle
                image: busybox:${TAG}
                environment:
                  T_URL: postgres://${NAME}:${EMPTY:-fallback}@db/${EMPTY-kept}
                  T_NESTED: ${ABSENT:-${NAME}-x}
                  T_ALTERNATE: ${NAME:+set}${ABSENT:+unset}
                  T_BARE: $NAME/$ABSENT/
                  T_REQUIRED: ${NAME:?needed}
            """,
            **{".env": "TAG=stable\nNAME=shop\nEMPTY=\n"},
        ),
        probes={"values": "app: env | grep ^T_ | sort"},
    ),
    "override-and-extends": Project(
        compose(
            """
            include: [more/compose.yaml]
            services:
              app:
                extends: {file: base.yaml, service: base}
                environment: {T_FILE: main}
              debug: {<<: *server, profiles: [debug]}
            """,
            **{
                "base.yaml": """
                services:
                  base:
                    image: busybox:stable
                    init: true
                    command: sleep 9999
                    user: "99"
                    environment: {T_BASE: b, T_FILE: b}
                    env_file: first.env
                """,
                "compose.override.yaml": "services: {app: {env_file: second.env, user: !reset null}}\n",
                "first.env": "T_FIRST=1\n",
                "second.env": "T_SECOND=2\n",
                "more/.env": "WHERE=included\n",
                "more/compose.yaml": """
                services:
                  more: {image: "busybox:stable", init: true, command: sleep 9999, environment: {T_WHERE: $WHERE}}
                """,
            },
        ),
        probes={
            "merged": "app: env | grep ^T_ | sort; id -u",
            "included": "more: env | grep ^T_",
            "inactive profile": "app: nc -w 1 debug 1 2>&1 | grep -c 'bad address' || true",
        },
    ),
    "build-and-process": Project(
        compose(
            """
            services:
              built: {build: {context: ., target: chosen, args: {GREETING: hello}}, init: true}
              replaced:
                build: {context: ., target: chosen}
                init: true
                entrypoint: [sh, -c, 'echo "$$0 $$* $$(id -u):$$(id -g) $$PWD" > /tmp/started; exec sleep 9999', own]
                user: "1234:99"
                working_dir: /var
            """,
            Dockerfile="""
            FROM busybox:stable AS chosen
            ARG GREETING=none
            ENV T_GREETING=$GREETING
            ENTRYPOINT ["sh", "-c", "echo $0 $* > /tmp/started; exec sleep 9999", "image"]
            CMD ["default", "arguments"]
            FROM chosen
            ENV T_GREETING=wrong-stage
            """,
        ),
        probes={"image": "built: cat /tmp/started; echo $T_GREETING", "entrypoint": "replaced: cat /tmp/started"},
    ),
    "configs-and-secrets": Project(
        compose(
            """
            services:
              app:
                <<: *idle
                configs: [{source: plain, target: /etc/app/plain}]
                secrets: [token, {source: token, target: renamed}]
                read_only: true
                tmpfs: [/scratch]
            configs: {plain: {file: plain.txt}}
            secrets: {token: {file: token.txt}}
            """,
            **{"plain.txt": "plain\n", "token.txt": "not-a-real-token\n"},
        ),
        probes={
            "files": "app: cat /etc/app/plain /run/secrets/token /run/secrets/renamed",
            "read-only": "app: touch /scratch/x && ! touch /x 2> /dev/null && echo enforced",
        },
    ),
    "job-before-server": Project(
        compose(
            """
            services:
              seed: {<<: *idle, command: "sh -c 'echo seeded > /data/index.html'", volumes: ["pages:/data"]}
              web:
                <<: *idle
                command: sh -c 'cp /data/index.html /tmp && exec httpd -f -p 8080 -h /tmp'
                volumes: ["pages:/data:ro"]
                ports: ["8080"]
                depends_on: {seed: {condition: service_completed_successfully}}
            volumes: {pages: {}}
            """
        ),
        requests={"page": "web:8080/"},
        probes={"read-only": "web: touch /data/x 2> /dev/null || echo enforced"},
    ),
    "volumes-survive": Project(
        compose(
            """
            services:
              app:
                build: .
                init: true
                command: sleep 9999
                labels: {RELEASE: "1"}
                volumes: ["named:/named", /anonymous, "filled:/filled"]
                tmpfs: [/memory]
              reader: {<<: *idle, volumes: ["named:/named"]}
            volumes: {named: {}, filled: {}}
            """,
            Dockerfile="FROM busybox:stable\nRUN mkdir /filled /layer && touch /filled/seed\nVOLUME /declared\n",
        ),
        probes={
            "write": "app: for d in named anonymous filled declared memory layer; do >/$d/mark; done; ls /filled",
            "shared": "reader: ls /named",
        },
        probes_after_update={"kept": "app: ls /*/mark"},
    ),
    "bind-mounts-survive": Project(
        compose(
            """
            services:
              app:
                <<: *idle
                volumes: ["./data:/srv/data", "./uploads:/srv/uploads", "./app.db:/srv/app.db", "./site:/srv/site"]
            """,
            **{"data/settings.json": "{}\n", "app.db": "empty\n", "site/page": "first\n"},
        ),
        probes={
            "write": "app: cd /srv; for f in data/mark uploads/mark app.db; do echo mine > $f; done; cat site/page"
        },
        update={"site/page": "second\n", "data/added": "new\n"},
        probes_after_update={"kept and updated": "app: cd /srv; grep -r . data uploads app.db site | sort"},
    ),
    "postgresql": Project(
        compose(
            """
            services:
              db:
                image: postgres:16
                labels: {RELEASE: "1"}
                environment: {POSTGRES_PASSWORD: differential}
                healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 1s, retries: 120}
              client:
                image: postgres:16
                init: true
                labels: {RELEASE: "1"}
                entrypoint: [sleep, "9999"]
                environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: differential}
                depends_on: {db: {condition: service_healthy}}
            """
        ),
        probes={"write": "client: psql -c 'create table orders (n int)' -c 'insert into orders values (7)'"},
        probes_after_update={"row": "client: psql -At -c 'select n from orders'"},
    ),
}
