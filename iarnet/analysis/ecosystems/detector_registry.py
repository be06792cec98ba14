"""The language detectors, in the order in which they are tried; the first match wins.

Languages whose projects often have a `package.json` for front-end assets come before Node.js. Static sites come near
the end, because an HTML file next to a service's code belongs to that service.
"""

from iarnet.analysis.base import EcosystemDetector
from iarnet.analysis.ecosystems.c_cpp import CDetector
from iarnet.analysis.ecosystems.deno import DenoDetector
from iarnet.analysis.ecosystems.dotnet import DotnetDetector
from iarnet.analysis.ecosystems.elixir import ElixirDetector
from iarnet.analysis.ecosystems.go.detector import GoDetector
from iarnet.analysis.ecosystems.java.detector import JavaDetector
from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.ecosystems.php.detector import PhpDetector
from iarnet.analysis.ecosystems.python.detector import PythonDetector
from iarnet.analysis.ecosystems.ruby import RubyDetector
from iarnet.analysis.ecosystems.rust import RustDetector
from iarnet.analysis.ecosystems.shell_script import ShellScriptDetector
from iarnet.analysis.ecosystems.static_site import StaticSiteDetector
from iarnet.analysis.ecosystems.toolchains import ToolchainDetector

ECOSYSTEMS: tuple[EcosystemDetector, ...] = (
    PythonDetector(),
    PhpDetector(),
    RubyDetector(),
    ElixirDetector(),
    DenoDetector(),
    NodeDetector(),
    GoDetector(),
    RustDetector(),
    JavaDetector(),
    DotnetDetector(),
    ToolchainDetector(),
    CDetector(),
    StaticSiteDetector(),
    ShellScriptDetector(),
)
