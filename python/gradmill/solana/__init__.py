"""Payouts on Solana, run as `gradmill-solana`. See docs/reference/settlement.md."""
