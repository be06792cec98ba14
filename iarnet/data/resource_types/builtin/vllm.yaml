name: vllm
description: vLLM, a model server for safetensors on NVIDIA GPUs.
settings:
  version:
    description: The tag of the image.
    default: v0.11.0
    pattern: '\w[\w.-]{0,127}'
  parallel:
    default: 16
  trust_remote_code:
    type: boolean
    description: Run the Python files of the model's repository.
    default: false
    immutable: true
engine:
  port: 8000
  formats: [safetensors]
  requires_gpu: true
  memory_overhead: 6Gi
component:
  image: "vllm/vllm-openai:{{version}}"
  command:
    - sh
    - -ec
    - |
      if [ "$MODEL_TRUSTS_CODE" = true ]; then set -- --trust-remote-code; fi
      if [ "$MODEL_IS_EMBEDDING" = true ]; then set -- "$@" --runner pooling; fi
      exec vllm serve "$MODEL_PATH" --host 0.0.0.0 --port 8000 --served-model-name "$MODEL_NAME" \
        --load-format safetensors --max-model-len "$MODEL_CONTEXT" --max-num-seqs "$MODEL_PARALLEL" \
        --tensor-parallel-size "$MODEL_GPUS" "$@"
  ports: [8000/tcp]
  env:
    MODEL_NAME: "{{name}}"
    MODEL_PATH: "/data/weights/{{weights}}"
    MODEL_CONTEXT: "{{context_length}}"
    MODEL_PARALLEL: "{{parallel}}"
    MODEL_GPUS: "{{gpus}}"
    MODEL_IS_EMBEDDING: "{{embedding}}"
    MODEL_TRUSTS_CODE: "{{trust_remote_code}}"
    OMP_NUM_THREADS: "{{threads}}"
    HF_HUB_OFFLINE: "1"
    VLLM_NO_USAGE_STATS: "1"
  secrets:
    VLLM_API_KEY: password
  resources:
    shared_memory: 2Gi
  health:
    path: /health
    port: 8000
    interval: 5s
    start_period: 25m
