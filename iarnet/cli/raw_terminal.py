"""The raw mode of the local terminal, in which every key, including Ctrl-C, is read as input."""

import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

if sys.platform == "win32":
    import ctypes
    import msvcrt
    from ctypes import wintypes

    # https://learn.microsoft.com/windows/console/setconsolemode
    _VIRTUAL_TERMINAL_INPUT, _VIRTUAL_TERMINAL_OUTPUT, _UTF_8 = 0x200, 0x7, 65001

    def _enter_raw_mode(undo: ExitStack, on_resize: Callable[[], None]) -> None:
        kernel = ctypes.windll.kernel32
        for file, mode in ((sys.stdin, _VIRTUAL_TERMINAL_INPUT), (sys.stdout, _VIRTUAL_TERMINAL_OUTPUT)):
            handle, original = wintypes.HANDLE(msvcrt.get_osfhandle(file.fileno())), wintypes.DWORD()
            if kernel.GetConsoleMode(handle, ctypes.byref(original)):
                undo.callback(kernel.SetConsoleMode, handle, original)
                kernel.SetConsoleMode(handle, mode)
        undo.callback(kernel.SetConsoleCP, kernel.GetConsoleCP())
        kernel.SetConsoleCP(_UTF_8)

else:
    import termios
    import tty

    def _enter_raw_mode(undo: ExitStack, on_resize: Callable[[], None]) -> None:
        undo.callback(termios.tcsetattr, sys.stdin, termios.TCSADRAIN, termios.tcgetattr(sys.stdin))
        undo.callback(signal.signal, signal.SIGWINCH, signal.signal(signal.SIGWINCH, lambda *_: on_resize()))
        tty.setraw(sys.stdin, termios.TCSADRAIN)  # keep input that was already typed


@contextmanager
def use_raw_mode(on_resize: Callable[[], None]) -> Iterator[None]:
    """Keep the terminal in raw mode during the block. Windows does not report changes of its size."""
    with ExitStack() as undo:
        _enter_raw_mode(undo, on_resize)
        yield
