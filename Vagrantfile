# SPDX-License-Identifier: BSD-2-Clause
#
# A FreeBSD guest with ocijail, pf and satld, built from this tree:
#
#   vagrant up                            # ready when it returns
#   vagrant ssh -c 'sudo satl service ls'
#   vagrant ssh -c 'sudo make -C /satld demo'
#   vagrant provision --provision-with test        # or test-long
#   vagrant rsync; vagrant provision      # copy this tree again and install its package
#
# SATLD_BOX selects another box; SATLD_MEMORY (MiB) and SATLD_CPUS set its size.

Vagrant.configure("2") do |config|
  config.vm.box = ENV.fetch("SATLD_BOX", "bento/freebsd-14")
  config.vm.hostname = "satld"
  config.ssh.shell = "sh"
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.synced_folder ".", "/satld", type: "rsync", rsync__exclude: ["bin/", "dist/", "out/"]
  config.vm.network "forwarded_port", guest: 8080, host: 8080, host_ip: "127.0.0.1", auto_correct: true

  memory = ENV.fetch("SATLD_MEMORY", "4096").to_i
  cpus = ENV.fetch("SATLD_CPUS", "2").to_i
  config.vm.provider("virtualbox") { |v| v.memory, v.cpus = memory, cpus }
  config.vm.provider("libvirt") { |v| v.memory, v.cpus = memory, cpus }
  config.vm.provider("vmware_desktop") { |v| v.vmx["memsize"], v.vmx["numvcpus"] = memory.to_s, cpus.to_s }

  config.vm.provision "shell", path: "packaging/freebsd/guest-setup"
  ["test", "test-long"].each do |target|
    config.vm.provision target, type: "shell", run: "never", inline: "make -C /satld #{target} FREEBSD_FLAGS=-D"
  end

  # Resource limits need a boot after guest-setup. The provisioner's reboot option does not support FreeBSD.
  config.trigger.after :up do |trigger|
    trigger.ruby do |_env, machine|
      has_limits = machine.communicate.test("sysctl -n kern.racct.enable | grep -qx 1")
      machine.action(:reload, provision_enabled: false, provision_ignore_sentinel: false) unless has_limits
    end
  end
end
