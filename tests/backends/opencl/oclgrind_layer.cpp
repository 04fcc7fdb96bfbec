/* A layer for OpenCL's loader, under which Oclgrind runs our kernels as a discrete GPU would. It
   reports a GPU with memory of its own, so the backend takes the group kernels and two queues.

   Oclgrind 21.10 lacks four intrinsics that its LLVM 14 emits. The layer switches one off and adds
   the others. Debian ships no headers for that, so the few types below repeat Oclgrind's own. */
#define CL_TARGET_OPENCL_VERSION 300
#include <CL/cl_layer.h>

#include <cstdint>
#include <string>
#include <unordered_map>

namespace llvm
{
class Value;
}

namespace oclgrind
{
struct TypedValue {
    unsigned size, count;
    unsigned char *data;
    uint64_t getUInt(unsigned index) const;
    void setUInt(uint64_t value, unsigned index);
};
struct WorkItem {
    TypedValue getOperand(const llvm::Value *operand) const;
};
struct BuiltinFunction {
    void (*call)(WorkItem *, const llvm::Value *, const std::string &name, const std::string &,
                 TypedValue &result, void *);
    void *op;
};
extern std::unordered_map<std::string, BuiltinFunction> workItemBuiltins;
} // namespace oclgrind

extern "C" void LLVMParseCommandLineOptions(int count, const char *const *words, const char *about);
extern "C" const llvm::Value *LLVMGetOperand(const llvm::Value *instruction, unsigned index);

static const cl_icd_dispatch *driver;
static cl_icd_dispatch layer;

static void intrinsic_run(oclgrind::WorkItem *item, const llvm::Value *call,
                          const std::string &name, const std::string &,
                          oclgrind::TypedValue &result, void *)
{
    const auto operand = [&](unsigned i) {
        return item->getOperand(LLVMGetOperand(call, i)).getUInt(0);
    };
    const uint64_t bits = 8 * result.size, a = operand(0), b = operand(1);
    if (name.find("llvm.usub.sat") == 0) {
        result.setUInt(a > b ? a - b : 0, 0);
    } else if (name.find("llvm.abs") == 0) {
        result.setUInt(a >> (bits - 1) ? -a : a, 0);
    } else {
        const uint64_t shift = operand(2) % bits;
        result.setUInt(shift == 0 ? a : a << shift | b >> (bits - shift), 0);
    }
}

static cl_int device_info(cl_device_id device, cl_device_info name, size_t size, void *value,
                          size_t *size_out)
{
    const cl_int code = driver->clGetDeviceInfo(device, name, size, value, size_out);
    if (code == CL_SUCCESS && value != nullptr && name == CL_DEVICE_TYPE)
        *static_cast<cl_device_type *>(value) = CL_DEVICE_TYPE_GPU;
    if (code == CL_SUCCESS && value != nullptr && name == CL_DEVICE_HOST_UNIFIED_MEMORY)
        *static_cast<cl_bool *>(value) = CL_FALSE;
    return code;
}

cl_int clGetLayerInfo(cl_layer_info name, size_t size, void *value, size_t *)
{
    if (name != CL_LAYER_API_VERSION || size < sizeof(cl_layer_api_version))
        return CL_INVALID_VALUE;
    *static_cast<cl_layer_api_version *>(value) = CL_LAYER_API_VERSION_100;
    return CL_SUCCESS;
}

cl_int clInitLayer(cl_uint, const cl_icd_dispatch *target, cl_uint *count_out,
                   const cl_icd_dispatch **out)
{
    static const char *const words[] = {"oclgrind", "-use-noalias-intrinsic-during-inlining=false"};
    LLVMParseCommandLineOptions(2, words, "");
    for (const std::string name : {"llvm.usub.sat", "llvm.abs", "llvm.fshl"}) {
        for (const char *type : {".i32", ".i64"})
            oclgrind::workItemBuiltins[name + type] = {intrinsic_run, nullptr};
    }
    driver = target;
    layer.clGetDeviceInfo = device_info;
    *count_out = sizeof layer / sizeof(void *);
    *out = &layer;
    return CL_SUCCESS;
}
