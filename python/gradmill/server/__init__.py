"""OpenAI's fine-tuning API, run as `gradmill-server`. See docs/reference/openai-api.md."""
