"""Machines that pools create and destroy at a cloud vendor."""
