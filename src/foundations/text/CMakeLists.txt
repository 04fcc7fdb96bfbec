gm_library(NAME gm_text FOLDER foundations/text
  SOURCES bpe.c chat.c matcher.c model_files.c pretokenize.c sample.c tokenizer.c tokenizer_file.c token_io.c unicode.c vocab.c
    jinja/builtins.c jinja/expression.c jinja/filters.c jinja/lex.c jinja/machine.c jinja/operators.c
    jinja/parse.c jinja/print.c jinja/render.c jinja/scope.c jinja/strict.c jinja/strings.c jinja/value.c jinja/variables.c
          answer_text.c big_integers.c chat_check.c chat_defaults.c chat_mask.c chat_template.c modelfile.c tool_calls.c tool_chat.c
  DEPENDS gm_base gm_trust PkgConfig::JANSSON)
