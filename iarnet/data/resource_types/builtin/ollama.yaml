name: ollama
description: Ollama, a model server for GGUF files and common architectures in safetensors.
settings:
  version:
    description: The tag of the image.
    default: 0.24.0
    pattern: '\w[\w.-]{0,127}'
engine:
  port: 11434
  model_name: "{{name}}:latest"
  formats: [gguf, safetensors]
  memory_overhead: 1Gi
  # An import holds the weights, Ollama's copy of them, and the converted file.
  storage_factor: 3
component:
  image: "ollama/ollama:{{version}}"
  # The weights are imported once. The served model only adds parameters to that import, so it is created at each start.
  command:
    - sh
    - -ec
    - |
      rm -f /tmp/ready
      ollama serve &
      server=$!
      trap 'kill $server; wait; exit' TERM
      until ollama list >/dev/null 2>&1; do kill -0 $server; sleep 0.2; done
      create() {
        ollama create "$1" -f /tmp/Modelfile >/tmp/create.log 2>&1 || { tail -n 1 /tmp/create.log; exit 1; }
      }
      if ! ollama show weights >/dev/null 2>&1; then
        printf 'FROM %s\n' "$MODEL_PATH" >/tmp/Modelfile
        create weights
      fi
      printf 'FROM weights\nPARAMETER num_thread %s\n' "$MODEL_THREADS" >/tmp/Modelfile
      create "$MODEL_NAME"
      touch /tmp/ready
      wait $server
  ports: [11434/tcp]
  env:
    MODEL_NAME: "{{name}}"
    MODEL_PATH: "/data/weights/{{weights}}"
    MODEL_THREADS: "{{threads}}"
    HOME: /tmp
    OLLAMA_HOST: 0.0.0.0:11434
    OLLAMA_MODELS: /data/ollama
    OLLAMA_CONTEXT_LENGTH: "{{context_length}}"
    OLLAMA_NUM_PARALLEL: "{{parallel}}"
    OLLAMA_KEEP_ALIVE: "-1"
    OLLAMA_NO_CLOUD: "1"
  health:
    command: [sh, -c, test -e /tmp/ready && ollama list]
    interval: 15s
    start_period: 25m
