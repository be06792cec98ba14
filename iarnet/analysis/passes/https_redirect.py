"""Applications that redirect every request to HTTPS because they expect a TLS-terminating proxy.

The gateway terminates TLS and redirects to HTTPS itself, but only on domains with a certificate. On any other
address, such an application is unreachable. The redirect is disabled for Rails; the smoke test reports the others.
"""

import re
from posixpath import join, normpath

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.declarations.dockerfile.stages import read_image_workdir
from iarnet.models.container import ContainerFile
from iarnet.models.source_rewrite import SourceRewrite

_RAILS_PRODUCTION_CONFIG = "config/environments/production.rb"
_RAILS_FORCE_SSL = re.compile(r"^[ \t]{0,40}(config\.(?:force|assume)_ssl)[ \t]{0,9}=[ \t]{0,9}true\b", re.MULTILINE)
_RAILS_INITIALIZER = """# The gateway terminates TLS and handles redirects to HTTPS.
Rails.application.config.assume_ssl = false
Rails.application.config.force_ssl = false
"""


def disable_https_redirect(files: RepoFiles, app: AppDraft) -> None:
    """Disable the HTTPS redirect in Rails with an initializer.

    Initializers run after the environment configuration, so they override it.
    """
    for draft in app.drafts:
        build = draft.build
        path = normpath(join(draft.root or ".", _RAILS_PRODUCTION_CONFIG))
        text = files.text(path) if build and draft.kind in SERVER_KINDS and files.exists(path) else None
        found = _RAILS_FORCE_SSL.search(text or "")
        if build and text and found:
            file = ContainerFile(
                name="iarnet.rb",
                path=f"{read_image_workdir(files, build)}/config/initializers/iarnet.rb",
                value=_RAILS_INITIALIZER,
            )
            line = text.count("\n", 0, found.start(1)) + 1
            new, reason = f"{found[1]} = false", "Rails requires HTTPS, which needs a domain"
            draft.rewrites.append(
                SourceRewrite(file=path, line=line, old=found[0].strip(), new=new, reason=reason, container_file=file)
            )
            draft.add_evidence(FieldEvidence("files", new, path, line), "force_https")
