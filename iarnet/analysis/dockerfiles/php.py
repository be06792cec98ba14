"""Dockerfile generation for PHP applications: the official Apache image on an unprivileged port."""

from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import instructions

APACHE_COMMAND = "apache2-foreground"
_BUNDLED = frozenset(
    [
        "core",
        "ctype",
        "curl",
        "date",
        "dom",
        "fileinfo",
        "filter",
        "ftp",
        "hash",
        "iconv",
        "json",
        "libxml",
        "mbstring",
        "mysqlnd",
        "openssl",
        "pcre",
        "pdo",
        "pdo_sqlite",
        "phar",
        "posix",
        "random",
        "readline",
        "reflection",
        "session",
        "simplexml",
        "sodium",
        "spl",
        "sqlite3",
        "standard",
        "tokenizer",
        "xml",
        "xmlreader",
        "xmlwriter",
        "zlib",
    ]
)
_IMAGE_LIBRARIES = "libfreetype6-dev libjpeg62-turbo-dev libpng-dev libwebp-dev"
_LIBRARIES = {
    "pdo_pgsql": "libpq-dev", "pgsql": "libpq-dev", "zip": "libzip-dev", "gd": _IMAGE_LIBRARIES, "intl": "libicu-dev",
    "xsl": "libxslt1-dev", "gmp": "libgmp-dev", "bz2": "libbz2-dev", "soap": "libxml2-dev", "ldap": "libldap2-dev",
    "imap": "libc-client-dev", "tidy": "libtidy-dev",
}  # fmt: skip
_PECL = frozenset({"redis", "mongodb", "amqp", "imagick", "xdebug", "memcached", "apcu", "swoole", "grpc"})


@dataclass(frozen=True)
class PhpBuild:
    """Inputs of a PHP Dockerfile.

    Attributes:
        document_root: The directory that Apache serves.
        uses_composer: Install dependencies with Composer.
        assets: The npm script that builds the front-end assets.
        redirect_dir: The subdirectory of the document root that `/` redirects to.
    """

    version: str
    start: str
    document_root: str = "."
    extensions: frozenset[str] = frozenset()
    uses_composer: bool = False
    assets: str = ""
    laravel: bool = False
    redirect_dir: str = ""
    port: int | None = None
    env: Mapping[str, str] | None = None


def generate_php_dockerfile(build: PhpBuild) -> str:
    """Generate a Dockerfile that runs as the image's user 33 (www-data), which owns the files."""
    return instructions.join_lines(*(_assets_stage(build.assets) if build.assets else ()), *_run_stage(build))


def _assets_stage(script: str) -> list[str]:
    return [
        "FROM node:22-slim AS assets",
        "WORKDIR /src",
        "COPY package*.json ./",
        instructions.format_run_instruction("npm", "install", "--no-audit", "--no-fund"),
        "COPY . .",
        instructions.format_run_instruction("npm", "run", script),
        "",
    ]


def _run_stage(build: PhpBuild) -> list[str | None]:
    uses_apache = build.start == APACHE_COMMAND
    root = "/app" if build.document_root == "." else f"/app/{build.document_root}"
    writable_dirs = "bootstrap/cache storage" if build.laravel else "."
    return [
        f"FROM php:{build.version}-{'apache' if uses_apache else 'cli'}",
        *_extension_steps(build.extensions - _built_in_extensions(build.version)),
        "COPY --from=composer:2 /usr/bin/composer /usr/bin/composer" if build.uses_composer else None,
        _configure_apache(root, build.port or 8080, build.redirect_dir) if uses_apache else None,
        instructions.env_instruction(dict(build.env or {})),
        "WORKDIR /app",
        "COPY --chown=33:33 . .",
        "COPY --from=assets --chown=33:33 /src/public ./public" if build.assets else None,
        "ENV COMPOSER_ALLOW_SUPERUSER=1" if build.uses_composer else None,
        instructions.format_run_instruction(
            "composer", "install", "--no-dev", "--no-interaction", "--optimize-autoloader", "--no-scripts"
        )
        if build.uses_composer
        else None,
        f"RUN chown -R 33:33 {writable_dirs} && chown 33:33 /app" if build.uses_composer else None,
        "USER 33",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    ]


def _built_in_extensions(version: str) -> frozenset[str]:
    """Return the extensions that are built into this PHP version and can no longer be installed."""
    return frozenset({"opcache"}) if version == "8.5" else frozenset()


def _extension_steps(extensions: frozenset[str]) -> list[str | None]:
    compiled = sorted(extensions - _BUNDLED - _PECL)
    libraries = tuple(sorted({_LIBRARIES[name] for name in compiled if name in _LIBRARIES}))
    pecl = sorted(extensions & _PECL)
    return [
        instructions.apt_install((*libraries, "git", "unzip")),
        # Without these options, GD cannot read JPEG or WebP images.
        "RUN docker-php-ext-configure gd --with-freetype --with-jpeg --with-webp" if "gd" in compiled else None,
        instructions.format_run_instruction("docker-php-ext-install", *compiled) if compiled else None,
        f"RUN pecl install {' '.join(pecl)} && docker-php-ext-enable {' '.join(pecl)}" if pecl else None,
    ]


def _configure_apache(root: str, port: int, redirect_dir: str) -> str:
    edits = f"s!/var/www/html!{root}!g; s!:80>!:{port}>!g"
    redirect = f" && echo 'RedirectMatch ^/$ /{redirect_dir}/' >> /etc/apache2/apache2.conf" if redirect_dir else ""
    return (
        f"RUN sed -ri '{edits}' /etc/apache2/sites-available/*.conf /etc/apache2/apache2.conf "
        f"&& sed -ri 's!/var/www/!{root}!g' /etc/apache2/apache2.conf /etc/apache2/conf-available/*.conf "
        f"&& echo 'Listen {port}' > /etc/apache2/ports.conf "
        # Trust the gateway's X-Forwarded-Proto, so that generated URLs use the right scheme.
        "&& echo 'SetEnvIf X-Forwarded-Proto ^https$ HTTPS=on' >> /etc/apache2/apache2.conf "
        f"&& a2enmod rewrite{redirect}"
    )
