"""Static files and public uploads of Django projects, which only the development server serves by itself.

The routes are added to the project's own, so they work with any server and pass through the project's middleware.
"""

import re
from posixpath import dirname, relpath

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.instructions import format_run_instruction
from iarnet.analysis.dockerfiles.python import COPY_SOURCE
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.models.source_rewrite import SourceRewrite

_URLCONF = r"^\s{0,9}ROOT_URLCONF\s{0,9}=\s{0,9}[\"']([\w.]{1,200})[\"']"
_PUBLIC_MEDIA = re.compile(
    r"^[^#\n]{0,200}(?:\+=?|\*|extend\()\s{0,99}static\(\s{0,99}settings\.MEDIA_URL,\s{0,99}"
    r"document_root ?= ?settings\.MEDIA_ROOT,?\s{0,99}\)",
    re.MULTILINE,
)
_APPEND = "import sys; open(sys.argv[1], 'a').write(sys.argv[2])"
# Static files precede a catch-all route. Uploads follow the project's routes, which may protect some of them.
_ROUTES = """

def _iarnet_add_routes(routes, with_media):
    import os, re
    from django.conf import settings
    from django.contrib.staticfiles.finders import find
    from django.http import Http404
    from django.urls import re_path
    from django.views.static import serve

    root = os.path.join(os.path.abspath(settings.MEDIA_ROOT), '')

    def static(request, path):
        path = os.path.normpath('/' + path).lstrip('/')
        collected = os.path.join(settings.STATIC_ROOT or os.devnull, path)
        file = os.path.abspath(collected if os.path.isfile(collected) else find(path) or os.devnull)
        is_upload = settings.MEDIA_ROOT and file.startswith(root)
        if not os.path.isfile(file) or (is_upload and not with_media):
            raise Http404
        return (media if is_upload else serve)(request, os.path.basename(file), os.path.dirname(file))

    def media(request, path, directory=root):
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
    if assets and settings.MEDIA_URL.startswith(settings.STATIC_URL):
        return [*routes, *uploads, *assets]
    return [*assets, *routes, *uploads]


urlpatterns = _iarnet_add_routes(urlpatterns, {with_media})
"""


def serve_django_files(files: RepoFiles, app: AppDraft) -> None:
    """Add a route for static files, and one for uploads if the project serves them to everyone in development."""
    for draft in app.drafts:
        is_generated = COPY_SOURCE in draft.generated_dockerfile
        if not (draft.facts.get("framework") == "django" and draft.port and draft.build and is_generated):
            continue
        root = draft.root or "."
        settings = files.grep(_URLCONF, root, (".py",), literals=("ROOT_URLCONF",))
        modules = {
            each.groups[0].replace(".", "/")
            for each in settings
            if not re.search(r"(?<![a-z])tests?[./_]", each.path)
        }
        bases = {root, *(dirname(each) or "." for each in files.find_by_name(("manage.py",), root, 2))}
        paths = {join_path(base, name + end) for base in bases for name in modules for end in (".py", "/__init__.py")}
        for path in sorted(filter(files.exists, paths)):
            with_media = bool(_PUBLIC_MEDIA.search((files.text(path) or "")[:100_000]))
            target, code = f"/app/{relpath(path, draft.build.context)}", _ROUTES.format(with_media=with_media)
            draft.add_build_step(format_run_instruction("python", "-c", _APPEND, target, code))
            served = "static files and uploads" if with_media else "static files"
            reason, step = f"Django serves {served} only in development", "_iarnet_add_routes"
            draft.rewrites.append(SourceRewrite(file=path, new="routes for them", reason=reason, step=step))
