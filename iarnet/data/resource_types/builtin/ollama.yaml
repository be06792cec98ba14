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
  architectures:
    - BertModel
    - CohereForCausalLM
    - DeepseekV3ForCausalLM
    - Gemma2ForCausalLM
    - Gemma3ForCausalLM
    - Gemma3ForConditionalGeneration
    - Gemma3nForConditionalGeneration
    - Gemma4ForCausalLM
    - Gemma4ForConditionalGeneration
    - GemmaForCausalLM
    - Glm4MoeLiteForCausalLM
    - GptOssForCausalLM
    - Lfm2ForCausalLM
    - Lfm2MoeForCausalLM
    - Llama4ForConditionalGeneration
    - LlamaForCausalLM
    - Ministral3ForCausalLM
    - Mistral3ForConditionalGeneration
    - MixtralForCausalLM
    - MllamaForConditionalGeneration
    - NemotronHForCausalLM
    - NomicBertModel
    - Olmo3ForCausalLM
    - Phi3ForCausalLM
    - Qwen2ForCausalLM
    - Qwen2_5_VLForConditionalGeneration
    - Qwen3NextForCausalLM
    - Qwen3VLForConditionalGeneration
    - Qwen3VLMoeForConditionalGeneration
    - Qwen3_5ForConditionalGeneration
    - Qwen3_5MoeForConditionalGeneration
  memory_overhead: 1Gi
  # An import holds the weights, Ollama's copy of them, and the converted file.
  storage_factor: 3
component:
  image: "ollama/ollama:{{version}}"
  # The weights are imported once. The served model only adds parameters to that import, so it is created at each start.
  # `ollama create` loses the subdirectories of an embedding model, so that is imported through the API, without curl.
  command:
    - bash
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
      post() {
        exec 3<>/dev/tcp/127.0.0.1/11434
        { printf 'POST %s HTTP/1.0\r\nContent-Length: %s\r\n\r\n' "$1" "$(wc -c <"$2")"; cat "$2" || true; } >&3
        tail -n 1 <&3 || true
      }
      if ollama show weights >/dev/null 2>&1; then
        echo "The weights are already imported."
      elif [ "$MODEL_IS_EMBEDDING" = true ] && [ -d "$MODEL_PATH" ]; then
        cd "$MODEL_PATH"
        for file in $(find . -type f ! -name '.*'); do
          digest=sha256:$(sha256sum <"$file" | cut -c1-64)
          post "/api/blobs/$digest" "$file" >/dev/null
          files="$files,\"${file#./}\":\"$digest\""
        done
        printf '{"model":"weights","stream":false,"files":{%s}}' "${files#,}" >/tmp/request
        result=$(post /api/create /tmp/request)
        ollama show weights >/dev/null 2>&1 || { echo "Error: $result"; exit 1; }
      else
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
    MODEL_IS_EMBEDDING: "{{embedding}}"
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
