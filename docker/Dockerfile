# An image that computes on processors and GPUs, as an ordinary user. From the root of the tree:
#
#   docker build -f docker/Dockerfile -t gradmill .
#
# The program is the one of the release archive, from the same command.

# Lends its nvcc to the next stage. Kernels made with 12.9 run on drivers from 525 on and on every
# GPU that the sources name.
FROM nvidia/cuda:12.9.1-devel-ubuntu24.04 AS cuda

FROM debian:12-slim AS build
WORKDIR /src
# With micromamba, install-deps fetches the GCC and the CMake that Debian lacks.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/install-deps scripts/conda-create scripts/nvcc.sh scripts/toolchain scripts/
RUN --mount=type=bind,from=cuda,source=/usr/local/cuda-12.9,target=/usr/local/cuda \
    scripts/install-deps --dist
COPY . .
RUN --mount=type=bind,from=cuda,source=/usr/local/cuda-12.9,target=/usr/local/cuda \
    ./run dist \
    && mkdir /opt/gradmill \
    && tar -xzf dist/gradmill-*.tar.gz -C /opt/gradmill --strip-components 1

FROM debian:12-slim
# The engine lays the drivers of GPUs into the container. OpenCL's loader, the file by which it
# knows NVIDIA's, and CLBlast are not the driver's. The rest is what status pages, buckets and
# databases take.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates ocl-icd-libopencl1 libclblast1 \
        libmicrohttpd12 libcurl4 libpq5 \
    && rm -rf /var/lib/apt/lists/* \
    && mkdir -p /etc/OpenCL/vendors \
    && echo libnvidia-opencl.so.1 >/etc/OpenCL/vendors/nvidia.icd \
    && ln -s /opt/gradmill/bin/gradmill /usr/local/bin/gradmill \
    && echo '. /opt/gradmill/share/bash-completion/completions/gradmill' >>/etc/bash.bashrc \
    && useradd --create-home --uid 10001 gradmill
COPY --from=build /opt/gradmill /opt/gradmill
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility
USER gradmill
WORKDIR /home/gradmill
# Where compose.yaml mounts its volumes: a new one gets the owner of the folder that it covers.
RUN mkdir -m 700 broker house worker
ENTRYPOINT ["gradmill"]
CMD ["--help"]
