"""The sandbox, the installation of tools, and helpers that several tests share."""
