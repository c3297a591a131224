"""Tests of the packages, the image, the Compose files, the Helm chart and upgrades."""
