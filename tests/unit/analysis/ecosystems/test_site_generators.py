import pytest

from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.ecosystems.static_site import StaticSiteDetector
from tests.unit.analysis.ecosystems.detection import detect, package_json, try_detect


def site_dockerfile(files: dict[str, str]) -> str:
    return detect(StaticSiteDetector(), files).generated_dockerfile or ""


@pytest.mark.parametrize(
    ("files", "requirement"),
    [
        ({}, "hugo"),
        ({"netlify.toml": 'HUGO_VERSION = "0.150.1"'}, "hugo<=0.150.1"),
        ({".github/workflows/a.yml": "hugo-version: '0.120.4'"}, "hugo<0.148"),
        ({".github/workflows/a.yml": "hugo-version: latest"}, "hugo"),
    ],
)
def test_hugo_version_follows_the_deployment_config(files: dict[str, str], requirement: str) -> None:
    text = site_dockerfile({"hugo.toml": "", **files})
    assert f'"--only-binary=hugo", "{requirement}"]' in text
    assert "|| { rm -rf /site && /usr/bin/hugo " in text, "the build falls back to an older Hugo"


def test_hugo_installs_npm_and_go_only_if_needed() -> None:
    plain, styled = (
        site_dockerfile({"hugo.toml": ""}),
        site_dockerfile({"hugo.toml": "", "package.json": "{}", "go.mod": ""}),
    )
    assert "npm" not in plain
    assert "golang" not in plain
    assert '"npm", "install"' in styled
    assert "/usr/local/go" in styled
    assert try_detect(StaticSiteDetector(), {"config/_default/hugo.toml": ""})


def test_jekyll_without_gemfile_uses_github_pages() -> None:
    site = {"_config.yml": "plugins: [jekyll-paginate]", "_posts/a.md": ""}
    assert 'gem "github-pages"' in site_dockerfile(site)
    bundled = site_dockerfile({**site, "Gemfile": 'gem "jekyll"', ".ruby-version": "3.1.2"})
    assert "github-pages" not in bundled
    assert bundled.startswith("FROM ruby:3.1-slim")
    assert bundled.index("COPY Gemfile*") < bundled.index("bundle install") < bundled.index("COPY . .")


def test_mkdocs_packages_come_from_requirements_or_ci() -> None:
    site = {"mkdocs.yml": "site_name: a\n", "docs/index.md": ""}
    workflow = (
        "- run: pip install mkdocs-material\n- run: pip install 'mkdocs-redirects' && mkdocs gh-deploy --force\n"
    )
    assert "mkdocs get-deps" in site_dockerfile(site)
    assert '"install", "mkdocs-material", "mkdocs-redirects"]' in site_dockerfile(
        {**site, ".github/workflows/a.yml": workflow}
    )
    assert '"--requirement", "docs/requirements.txt"]' in site_dockerfile(
        {**site, "docs/requirements.txt": "mkdocs==1.6"}
    )


def test_mkdocs_next_to_a_service_is_ignored() -> None:
    assert try_detect(StaticSiteDetector(), {"mkdocs.yml": "site_name: a\n", "api/go.mod": "module a"}) is None


def test_git_revision_plugin_gets_a_git_repository() -> None:
    site = {"mkdocs.yml": "plugins: [git-revision-date-localized]\n"}
    assert "git init" in site_dockerfile(site)
    assert "git init" not in site_dockerfile({"mkdocs.yml": "site_name: a\n"})


def test_vitepress_uses_its_own_build_script() -> None:
    scripts = {"build": "tsup", "docs:dev": "vitepress dev docs", "docs:build": "vitepress build docs"}
    manifest = package_json(scripts=scripts, devDependencies={"vitepress": "1"})
    config = "export default { lastUpdated: true }"
    text = (
        detect(NodeDetector(), {"package.json": manifest, "docs/.vitepress/config.mts": config}).generated_dockerfile
        or ""
    )
    assert '"npm", "run", "docs:build"' in text
    assert "/app/docs/.vitepress/dist " in text
    assert text.index("install --yes --no-install-recommends ca-certificates git") < text.index("git init")


def test_vitepress_output_directory_follows_its_config() -> None:
    manifest = package_json(scripts={"build": "vitepress build"}, devDependencies={"vitepress": "1"})
    custom_output = {"package.json": manifest, ".vitepress/config.js": "export default {\n  outDir: './public',\n}"}
    assert "/app/public " in (detect(NodeDetector(), custom_output).generated_dockerfile or "")
    default_output = {"package.json": manifest, ".vitepress/config.js": "", "docs/a.md": ""}
    assert "/app/.vitepress/dist " in (detect(NodeDetector(), default_output).generated_dockerfile or "")


@pytest.mark.parametrize(
    ("specifier", "needs_git"),
    [
        ("github:a/b", True),
        ("a/b#main", True),
        ("git+https://x.org/a.git", True),
        ("^1.2", False),
        ("file:../b", False),
    ],
)
def test_git_dependencies_install_git(specifier: str, needs_git: bool) -> None:
    manifest = package_json(scripts={"start": "node a.js"}, dependencies={"express": "4", "b": specifier})
    text = detect(NodeDetector(), {"package.json": manifest, "a.js": "app.listen(3000)"}).generated_dockerfile or ""
    assert ("git" in text) is needs_git
