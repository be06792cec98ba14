"""Virtual machines on the node's own machine, run by QEMU (decision 0143)."""
