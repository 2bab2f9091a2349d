job "report" {
  group "report" {
    count = 1

    update {
      min_healthy_time  = "2s"
      progress_deadline = "0s"
    }

    restart {
      attempts = 0
    }

    service {
      name = "report"
    }

    task "report" {
      driver = "docker"

      config {
        image = "192.168.15.50:5000/web:1.0"

        auth {
          username = "lab"
          password = {{ secret("registry")|tojson }}
        }
      }

      env {
        PORT = "8080"
      }
    }
  }
}
