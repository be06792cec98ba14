"""Git-ignored data directories of PHP applications survive a deployment."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component


def analyze_php(files: dict[str, str]) -> tuple[Component, str]:
    component = analyze(InMemorySourceTree({"index.php": "<?php", **files})).components[0]
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_persists_ignored_directory_whether_or_not_it_exists() -> None:
    component, dockerfile = analyze_php(
        {".gitignore": "*.swp\n/data/\n/media/*\n!/media/.htaccess\n", "media/.htaccess": ""}
    )
    assert [volume.path for volume in component.volumes] == ["/app/data", "/app/media"]
    assert "RUN mkdir -p data && chown -R 33 data\n" in dockerfile


def test_reads_gitignore_inside_the_directory() -> None:
    component, _ = analyze_php({"data/.gitignore": "*\n!.gitignore\n", "inc/.gitignore": "*.log\n"})
    assert [volume.path for volume in component.volumes] == ["/app/data"]


def test_shipped_configuration_is_linked_from_the_image() -> None:
    component, dockerfile = analyze_php({".gitignore": "/conf/local.php", "conf/usual.php": "<?php"})
    assert [volume.path for volume in component.volumes] == ["/app/conf"]
    assert "mv conf conf.shipped && cp -as $PWD/conf.shipped conf && chown -R 33 conf" in dockerfile


def test_skips_build_output_and_dependencies() -> None:
    component, _ = analyze_php({".gitignore": "vendor/\nnode_modules\nbuild/*\n*.log\ndata.txt\n"})
    assert component.volumes == ()


def test_skips_framework_config_directory() -> None:
    files = {".gitignore": "/config/.version", "config/app.php": "<?php", "public/index.php": "<?php"}
    component, _ = analyze_php({**files, "composer.json": '{"require": {"symfony/framework-bundle": "^7"}}'})
    assert component.volumes == ()


def test_upload_directory_gets_only_one_volume() -> None:
    code = "<?php move_uploaded_file($a, 'uploads/' . $n); ?>"
    files = {"index.php": code, "uploads/.gitkeep": "", ".gitignore": "/uploads/\n"}
    [web] = analyze(InMemorySourceTree(files)).components
    assert [volume.path for volume in web.volumes] == ["/app/uploads"]
