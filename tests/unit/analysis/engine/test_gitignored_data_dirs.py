"""What PHP pages write into folders whose content Git ignores is there after the next deployment."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component


def program(files: dict[str, str]) -> tuple[Component, str]:
    component = analyze(MemoryTree({"index.php": "<?php", **files})).components[0]
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_data_is_kept_whether_it_is_there_yet_or_not() -> None:
    component, recipe = program({".gitignore": "*.swp\n/data/\n/media/*\n!/media/.htaccess\n", "media/.htaccess": ""})
    assert [volume.path for volume in component.volumes] == ["/app/data", "/app/media"]
    assert "RUN mkdir -p data && chown -R 33 data\n" in recipe


def test_the_folder_may_say_so_itself() -> None:
    component, _ = program({"data/.gitignore": "*\n!.gitignore\n", "inc/.gitignore": "*.log\n"})
    assert [volume.path for volume in component.volumes] == ["/app/data"]


def test_settings_that_come_with_the_code_are_those_of_each_new_image() -> None:
    component, recipe = program({".gitignore": "/conf/local.php", "conf/usual.php": "<?php"})
    assert [volume.path for volume in component.volumes] == ["/app/conf"]
    assert "mv conf conf.shipped && cp -as $PWD/conf.shipped conf && chown -R 33 conf" in recipe


def test_what_is_built_or_installed_is_no_data() -> None:
    component, _ = program({".gitignore": "vendor/\nnode_modules\nbuild/*\n*.log\ndata.txt\n"})
    assert component.volumes == ()


def test_a_framework_has_its_settings_in_the_code() -> None:
    files = {".gitignore": "/config/.version", "config/app.php": "<?php", "public/index.php": "<?php"}
    component, _ = program({**files, "composer.json": '{"require": {"symfony/framework-bundle": "^7"}}'})
    assert component.volumes == ()


def test_a_folder_that_the_code_names_as_well_is_kept_once() -> None:
    code = "<?php move_uploaded_file($a, 'uploads/' . $n); ?>"
    files = {"index.php": code, "uploads/.gitkeep": "", ".gitignore": "/uploads/\n"}
    [web] = analyze(MemoryTree(files)).components
    assert [volume.path for volume in web.volumes] == ["/app/uploads"]
