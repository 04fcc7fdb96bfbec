pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET GLOBAL jansson>=2.14)

gm_library(NAME gm_text FOLDER text
  SOURCES bpe.c chat.c matcher.c model_files.c pretokenize.c sample.c tokenizer.c tokenizer_file.c unicode.c vocab.c
    jinja/builtins.c jinja/expression.c jinja/filters.c jinja/lex.c jinja/machine.c jinja/operators.c
    jinja/parse.c jinja/print.c jinja/render.c jinja/scope.c jinja/strings.c jinja/value.c
  DEPENDS gm_base gm_trust PkgConfig::JANSSON)
