"""Static files and public uploads of Django projects, which only the development server serves by itself.

The routes are added to the project's own, so they work with any server and pass through the project's middleware.
"""

import re
from posixpath import dirname, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.dockerfile.copy_paths import is_copied_by_build
from iarnet.analysis.declarations.dockerfile.stages import read_image_workdir
from iarnet.analysis.dockerfiles.instructions import format_run_instruction
from iarnet.analysis.dockerfiles.python import COPY_SOURCE
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.errors import InvalidInput
from iarnet.models.component import BuildSpec
from iarnet.models.container import ContainerFile
from iarnet.models.source_rewrite import SourceRewrite
from iarnet.models.variables import UPLOADS_VARIABLE, parse_switch

_MAX_CHARS = 50_000
_URLCONF = r"^\s{0,9}ROOT_URLCONF\s{0,9}=\s{0,9}[\"']([\w.]{1,200})[\"']"
_ROOT_INCLUDE = re.compile(r"^ {0,20}path\([\"']{2}, ?include\([\"']([\w.]{1,200})[\"']", re.MULTILINE)
_PUBLIC_MEDIA = re.compile(
    r"^[^#\n]{0,200}(?:(?:\+=?|\*|extend\()\s{0,99}static\(\s{0,99}(?:[\w.]{0,40}MEDIA_URL|[\"']/?media/[\"']),"
    r"\s{0,99}document_root ?= ?[\w.]{0,40}MEDIA_ROOT"
    r"|media/\(\?P<path>\.[*+]\)\$?[\"'],\s{0,99}serve,\s{0,99}\{\s{0,99}.document_root.: ?[\w.]{0,40}MEDIA_ROOT"
    r",?\s{0,99}\}),?\s{0,99}\)",
    re.MULTILINE,
)
_OWN_VIEW = re.compile(r"^(?:def |from (?!django\.)\S{1,200} import [^#\n]{0,200}\b)serve\b", re.MULTILINE)
_MEDIA_ROUTE = re.compile(
    r"^[^#\n]{0,200}(?:path|url)\(\s{0,99}r?f?[\"']\^?(?:media/|\{\w{0,9}\.?MEDIA)", re.MULTILINE
)
_WEB_SERVER = re.compile(r"nginx|caddy|apache|httpd|static-map")
_APPEND = "import sys; open(sys.argv[1], 'a').write(sys.argv[2])"
# Uploads follow the project's routes, which may protect some of them, so a file must have only one path. They precede
# a final catch-all route only if they do so in development.
_ROUTES = """

def _iarnet_add_routes(routes, with_media, precedes_last):
    import django, os, re
    if django.VERSION < (2,):
        return routes
    from django.conf import settings
    from django.contrib.staticfiles.finders import find
    from django.http import Http404
    from django.urls import re_path
    from django.views.static import serve

    root = os.path.join(os.path.abspath(settings.MEDIA_ROOT), '')

    def static(request, path):
        if os.path.normpath('/' + path).lstrip('/') != path:
            raise Http404
        collected = os.path.join(settings.STATIC_ROOT or os.devnull, path)
        file = os.path.abspath(collected if os.path.isfile(collected) else find(path) or os.devnull)
        is_upload = settings.MEDIA_ROOT and file.startswith(root)
        if not os.path.isfile(file) or (is_upload and not with_media):
            raise Http404
        return (media if is_upload else serve)(request, os.path.basename(file), os.path.dirname(file))

    def media(request, path, directory=root):
        if os.path.normpath('/' + path).lstrip('/') != path:
            raise Http404
        response = serve(request, path, directory)
        if response.get('Content-Type') != 'application/pdf':
            response['Content-Security-Policy'] = 'sandbox allow-downloads allow-same-origin'
        return response

    def route(url, view):
        is_local = url and url != '/' and '//' not in url
        return [re_path('^' + re.escape(url.lstrip('/')) + '(?P<path>.+)$', view)] if is_local else []

    uploads = route(settings.MEDIA_URL, media) if with_media and not __file__.startswith(root) else []
    is_used = any('staticfiles' in app.lower() for app in settings.INSTALLED_APPS)
    assets = route(settings.STATIC_URL, static) if is_used else []
    routes = list(routes)
    last = getattr(routes[-1], 'pattern', None) if routes and precedes_last else None
    fallback = [routes.pop()] if last and not hasattr(routes[-1], 'url_patterns') and last.match('-/-.-') else []
    if assets and settings.MEDIA_URL.startswith(settings.STATIC_URL):
        return routes + uploads + assets + fallback
    return assets + routes + uploads + fallback


urlpatterns = _iarnet_add_routes(urlpatterns, {with_media}, {precedes_last})
"""


def serve_django_files(files: RepoFiles, app: AppDraft) -> None:
    """Add a route for static files, and one for uploads if the project serves them to everyone in development.

    Raises:
        InvalidInput: `IARNET_PUBLIC_UPLOADS`, which decides about uploads instead, is invalid or has no effect.
    """
    choice = parse_switch(files.variables, UPLOADS_VARIABLE)
    if choice is not None and not any(draft.facts.get("framework") == "django" for draft in app.drafts):
        hint = "It applies only to Django. Remove it."
        raise InvalidInput(f"{UPLOADS_VARIABLE} has no effect here.", where=UPLOADS_VARIABLE, hint=hint)
    has_proxy = any(_WEB_SERVER.search(f"{draft.name} {draft.facts.get('image')}") for draft in app.drafts)
    for draft in app.drafts:
        if not (draft.facts.get("framework") == "django" and draft.port and (build := draft.build)):
            continue
        dockerfile = build.dockerfile_inline or files.text(build.dockerfile_path) or ""
        if COPY_SOURCE in dockerfile or choice or not (has_proxy or _WEB_SERVER.search(dockerfile)):
            for path in _find_urlconfs(files, draft.root or "."):
                _add_routes(files, draft, build, path, choice)


def _find_urlconfs(files: RepoFiles, root: str) -> list[str]:
    settings = files.grep(_URLCONF, root, (".py",), literals=("ROOT_URLCONF",))
    modules = [each.groups[0] for each in settings if not re.search(r"(?<![a-z])tests?[./_]", each.path)]
    return _find_modules(files, root, modules)


def _find_modules(files: RepoFiles, root: str, modules: list[str]) -> list[str]:
    bases = {root, *(dirname(each) or "." for each in files.find_by_name(("manage.py",), root, 4))}
    names = [module.replace(".", "/") + end for module in modules for end in (".py", "/__init__.py")]
    return sorted(filter(files.exists, {join_path(base, name) for base in bases for name in names}))


def _add_routes(files: RepoFiles, draft: ComponentDraft, build: BuildSpec, path: str, choice: bool | None) -> None:
    root, source = draft.root or ".", files.text(path) or ""
    included = _find_modules(files, root, _ROOT_INCLUDE.findall(source[:_MAX_CHARS])[:20])
    text = "\n".join((files.text(each) or "")[:_MAX_CHARS] for each in (*included, path))
    public = None if _OWN_VIEW.search(text) else _PUBLIC_MEDIA.search(text)
    with_media = bool(public) if choice is None else choice
    precedes_last = choice or bool(public and re.search(r"(?:path|url)\(", text[public.end() :]))
    code = _ROUTES.format(with_media=with_media, precedes_last=precedes_last)
    served = "static files and uploads" if with_media else "static files"
    rewrite = SourceRewrite(file=path, new="routes for them", reason=f"Django serves {served} only in development")
    if COPY_SOURCE in draft.generated_dockerfile:
        target = f"/app/{relpath(path, build.context)}"
        draft.add_build_step(format_run_instruction("python", "-c", _APPEND, target, code))
        draft.rewrites.append(rewrite.model_copy(update={"step": "_iarnet_add_routes"}))
    elif len(source) < _MAX_CHARS and (copy := _locate_in_image(files, draft, build, path)):
        file = ContainerFile(name=f"urls-{len(draft.rewrites)}.py", path=copy, value=source + code)
        draft.rewrites.append(rewrite.model_copy(update={"container_file": file}))
    else:
        if "whitenoise" not in draft.dependencies and "runserver" not in str(draft.facts.get("start_command")):
            remedy = "Add WhiteNoise, or a web server that serves them."
            draft.warn("files-not-served", f"{draft.name}: {rewrite.reason}. {remedy}", path)
        return
    if with_media or choice is False or _MEDIA_ROUTE.search(text) or "django-storages" in draft.dependencies:
        return
    if setting := next(iter(files.grep(r"^\s{0,9}MEDIA_URL ?=", root, (".py",), literals=("MEDIA_URL",))), None):
        message = (
            f"{draft.name} does not serve the uploads under MEDIA_URL. To serve them to everyone, without any access "
            f"check, pass --env {UPLOADS_VARIABLE}=true. To keep them private, pass --env {UPLOADS_VARIABLE}=false."
        )
        draft.warn("uploads-not-served", message, setting.path, setting.line)


def _locate_in_image(files: RepoFiles, draft: ComponentDraft, build: BuildSpec, path: str) -> str | None:
    """Return where the repository's own Dockerfile puts a file, unless that is unknown or a volume hides it."""
    workdir = read_image_workdir(files, build.model_copy(update={"dockerfile": build.dockerfile_path}))
    parts = path.split("/")
    mounts = tuple(f"{volume.path}/" for volume in (*draft.volumes, *draft.facts.get("seeded_volumes", ())))
    targets = ("/".join([workdir, *parts[start:]]) for start in range(len(parts)))
    return next((t for t in targets if is_copied_by_build(files, build, path, t) and not t.startswith(mounts)), None)
