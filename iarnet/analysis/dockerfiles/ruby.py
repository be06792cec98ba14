"""Dockerfile generation for Ruby applications."""

from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile

_LIBRARIES = {
    "pg": ("libpq-dev", "libpq5"),
    "mysql2": ("default-libmysqlclient-dev", "libmariadb3"),
    "sqlite3": ("libsqlite3-dev", "libsqlite3-0"),
    "rmagick": ("libmagickwand-dev", "imagemagick"),
    "mini_magick": ("imagemagick", "imagemagick"),
    "execjs": ("nodejs", "nodejs"),
    "uglifier": ("nodejs", "nodejs"),
    "image_processing": ("libvips-dev", "libvips42"),
}


@dataclass(frozen=True)
class RubyBuild:
    """Inputs of a Ruby Dockerfile.

    Attributes:
        root_files: The names of the files in the application's root directory.
        manifests: The files that `bundle install` needs. Empty if it may need any source file.
        assets: The Rails application has assets to precompile.
    """

    version: str
    start: str
    root_files: frozenset[str]
    gems: frozenset[str] = frozenset()
    manifests: tuple[str, ...] = ()
    assets: bool = False
    port: int | None = None
    env: Mapping[str, str] | None = None


def generate_ruby_dockerfile(build: RubyBuild) -> str:
    """Generate a Dockerfile without development and test gems. Rails precompiles assets with a dummy secret."""
    pairs = [_LIBRARIES[name] for name in sorted(build.gems & _LIBRARIES.keys())]
    bundled = "Gemfile" in build.root_files
    rails = "rails" in build.gems
    bundle_env = {"BUNDLE_WITHOUT": "development:test", "BUNDLE_PATH": "/bundle"}
    production = (
        {"RAILS_ENV": "production", "RAILS_LOG_TO_STDOUT": "1", "RAILS_SERVE_STATIC_FILES": "1"} if rails else {}
    )
    precompile = (
        ("env", "RAILS_ENV=production", "SECRET_KEY_BASE_DUMMY=1", "bundle", "exec", "rails", "assets:precompile"),
    )
    install = (("bundle", "install"),) if bundled else (("mkdir", "-p", "/bundle"),)
    install_first = bool(build.manifests)
    return generate_two_stage_dockerfile(
        TwoStageBuild(
            f"ruby:{build.version}-slim",
            f"ruby:{build.version}-slim",
            build.start,
            tools=(
                "build-essential",
                "git",
                "libyaml-dev",
                "pkg-config",
                *sorted({build_package for build_package, _ in pairs}),
            ),
            manifests=build.manifests,
            fetch=(
                ("ENV " + " ".join(f"{name}={value}" for name, value in bundle_env.items()))
                if bundled
                else "ENV LANG=C.UTF-8",
                *(install if install_first else ()),
            ),
            steps=(() if install_first else install) + (precompile if rails and build.assets else ()),
            artifacts=(("/bundle", "/bundle"), ("/src", "/app")),
            packages=tuple(sorted({run_package for _, run_package in pairs})),
            env={**bundle_env, "RACK_ENV": "production", **production, **(build.env or {})},
            port=build.port,
        )
    )
