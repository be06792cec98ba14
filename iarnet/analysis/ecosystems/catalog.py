"""The ecosystems, in the order in which they are asked: a page in the folder of a program belongs to the program.

Languages whose projects often hold a `package.json` for their pages come before Node.
"""

from iarnet.analysis.base import Ecosystem
from iarnet.analysis.ecosystems.c import C
from iarnet.analysis.ecosystems.deno import Deno
from iarnet.analysis.ecosystems.dotnet import Dotnet
from iarnet.analysis.ecosystems.elixir import Elixir
from iarnet.analysis.ecosystems.go.detector import Go
from iarnet.analysis.ecosystems.java.detector import Java
from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.analysis.ecosystems.php.detector import Php
from iarnet.analysis.ecosystems.python.detector import Python
from iarnet.analysis.ecosystems.ruby import Ruby
from iarnet.analysis.ecosystems.rust import Rust
from iarnet.analysis.ecosystems.shell import Shell
from iarnet.analysis.ecosystems.static import Static
from iarnet.analysis.ecosystems.toolchains import Toolchains

ECOSYSTEMS: tuple[Ecosystem, ...] = (
    Python(),
    Php(),
    Ruby(),
    Elixir(),
    Deno(),
    Node(),
    Go(),
    Rust(),
    Java(),
    Dotnet(),
    Toolchains(),
    C(),
    Static(),
    Shell(),
)
