//! The jobs of `docs/ci.md` are run by `tests/deploy/test_ci.py`.
