/* Checks that an untrusted result cannot make Windows contact a server through a UNC path. None of
   these paths is ever opened. */
#include "training/model/pretrained.h"
#include "training/trainer/result/result_job.h"

#include "foundations/base/os_fixture.h"

Test(foreign, an_adapters_base_may_be_on_a_drive_but_not_on_a_server)
{
    static const char *const bases[] = {"org/name", "C:/a", "c:\\a", "//a/b", "\\\\a\\b", "/\\a"};
    char *folder = folder_new();
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++) {
        json_t *config = json_pack("{s:s}", "base_model_name_or_path", bases[i]);
        cr_assert_eq(gm_pretrained_base_named(folder, config) != NULL, i < 3, "%s", bases[i]);
        json_decref(config);
    }
    gm_scratch_remove(folder);
}

Test(foreign, a_recorded_job_loses_its_servers)
{
    char *folder = folder_new();
    struct gm_result_job result;
    text_write(IN(folder, "README.md"),
               "\n## Training\n"
               "\n```json\n{\"model\": {\"base\": \"\\\\\\\\a\\\\b\\\\base\"}, "
               "\"data\": {\"path\": [\"a/b.txt\", \"//a/b/c.txt\"]}}");
    gm_result_job_read(folder, &result);
    const json_t *data = gm_result_job_field(&result, "data", "path");
    cr_assert_str_eq(gm_result_job_base(&result), "base");
    cr_assert_str_eq(json_string_value(json_array_get(data, 0)), "a/b.txt");
    cr_assert_str_eq(json_string_value(json_array_get(data, 1)), "c.txt");
    gm_result_job_fini(&result);
    gm_scratch_remove(folder);
}
