"""Tests of the Windows client and its installer under Wine."""
