"""Tests of the integrations for Nautilus, Dolphin and Thunar."""
