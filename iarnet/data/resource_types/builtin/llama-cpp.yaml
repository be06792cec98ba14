name: llama-cpp
description: The server of llama.cpp, a model server for GGUF files.
settings:
  version:
    description: The build of llama.cpp.
    default: b9222
    pattern: '\w[\w.-]{0,100}'
  variant:
    description: The variant of the image, such as server, server-cuda or server-vulkan.
    default: server
    pattern: '[a-z][a-z0-9-]{0,25}'
engine:
  port: 8080
  formats: [gguf]
  reads_shards: true
  gpu_settings:
    variant: server-cuda
component:
  image: "ghcr.io/ggml-org/llama.cpp:{{variant}}-{{version}}"
  # All parallel requests share --ctx-size. The prompt cache is off, because it would take up to 8 GiB more.
  command:
    - sh
    - -ec
    - |
      if [ "$MODEL_IS_EMBEDDING" = true ]; then
        set -- --embeddings --batch-size "$MODEL_CONTEXT" --ubatch-size "$MODEL_CONTEXT"
      fi
      exec /app/llama-server --host 0.0.0.0 --port 8080 --model "$MODEL_PATH" --alias "$MODEL_NAME" \
        --threads "$MODEL_THREADS" --parallel "$MODEL_PARALLEL" --ctx-size $((MODEL_CONTEXT * MODEL_PARALLEL)) \
        --cache-ram 0 --no-webui --no-slots "$@"
  ports: [8080/tcp]
  env:
    MODEL_NAME: "{{name}}"
    MODEL_PATH: "/data/weights/{{weights}}"
    MODEL_THREADS: "{{threads}}"
    MODEL_CONTEXT: "{{context_length}}"
    MODEL_PARALLEL: "{{parallel}}"
    MODEL_IS_EMBEDDING: "{{embedding}}"
  secrets:
    LLAMA_API_KEY: password
  health:
    path: /health
    port: 8080
    interval: 5s
    start_period: 25m
