//! Startup of the programs on the lab's machines.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::layout::MachineKind;
use super::scenario::wait_until;
use super::{Lab, Process, config, security, shell};

const INIT_WITHIN: Duration = Duration::from_secs(5);

/// Overrides for starting a machine's `twinrail`. They apply to every later start of that machine.
#[derive(Clone, Debug, Default)]
pub struct Launch {
    /// Another build of the program.
    pub program: Option<PathBuf>,
    pub variables: Vec<(String, OsString)>,
    /// It was removed from the cluster and added again under this id: it joins, and founds nothing.
    pub joins_as: Option<u8>,
}

impl Lab {
    /// Starts `twinrail director` or `twinrail server` on a machine, with the data that it had before, if any.
    pub fn start(&mut self, name: &str) -> Result<()> {
        self.start_with(name, |_| {})
    }

    /// The same with a configuration that was edited.
    pub fn start_with(&mut self, name: &str, edit: impl FnOnce(&mut toml::Table)) -> Result<()> {
        let kind = self.machine(name)?.kind;
        let role = match kind {
            MachineKind::Director { .. } => "director",
            MachineKind::Server { .. } => "server",
            MachineKind::LanHost | MachineKind::Array => bail!("{name} does not run twinrail"),
        };
        let file = config::write(&self.layout, &self.id, name, kind)?;
        let mut table: toml::Table =
            std::fs::read_to_string(&file)?.parse().context("the generated file is not valid TOML")?;
        self.edit_ids(name, &mut table)?;
        edit(&mut table);
        std::fs::write(&file, table.to_string()).with_context(|| format!("could not write {}", file.display()))?;
        self.start_as(name, role, &file)
    }

    /// Starts `twinrail <role> --config <file>` on a machine, whatever the machine is.
    pub fn start_as(&mut self, name: &str, role: &str, file: &Path) -> Result<()> {
        if let Some(table) =
            std::fs::read_to_string(file).ok().and_then(|it| it.parse().ok()).filter(|_| self.layout.secure)
        {
            security::certify_server(self.run_dir(), &table)?;
        }
        let launch = self.machine(name)?.launch.clone();
        let program = launch.program.map_or_else(|| self.programs.twinrail().map(Path::to_owned), Ok)?;
        let arguments = [role, "--config", file.to_str().context("the file's path is not UTF-8")?];
        if self.layout.applications && role == "server" {
            self.start_init(name)?;
        }
        let mut command = self.command(name, &program, &arguments)?;
        command.envs(launch.variables);
        let process = Process::spawn(name, command, self.run_dir())?;
        self.machine_mut(name)?.process = Some(process);
        Ok(())
    }

    /// A command that runs on a machine and sees its mounts.
    pub fn command(&self, name: &str, program: &Path, arguments: &[&str]) -> Result<Command> {
        let machine = self.machine(name)?;
        let Some(init) = &machine.init else { return Ok(machine.namespace.command(program, arguments)) };
        let mut command = Command::new("nsenter");
        command.args(["--mount", "--net", &format!("--target={}", init.pid())]).arg(program).args(arguments);
        command.envs(machine.namespace.variables.clone());
        Ok(command)
    }

    /// Runs a shell script on a machine, with its mounts.
    pub fn script(&self, name: &str, script: &str) -> Result<String> {
        shell::run(&mut self.command(name, Path::new("sh"), &["-euc", script])?)
    }

    /// `ip netns exec` gives each program a mount namespace of its own, but successive agents must share one.
    fn start_init(&mut self, name: &str) -> Result<()> {
        if self.machine(name)?.init.is_some() {
            return Ok(());
        }
        let init = self.spawn(name, &format!("{name}-init"), Path::new("sleep"), &["infinity"])?;
        let program = format!("/proc/{}/comm", init.pid());
        wait_until(INIT_WITHIN, "a mount namespace", || Ok(std::fs::read(&program)? == b"sleep\n"))?;
        self.machine_mut(name)?.init = Some(init);
        if self.layout.control_groups {
            self.script(name, "mount -t cgroup2 none /sys/fs/cgroup")?;
        }
        Ok(())
    }

    /// Waits until what runs on a machine ends by itself; its status.
    pub fn wait_for_end(&mut self, name: &str, patience: Duration) -> Result<ExitStatus> {
        self.take_process(name)?.wait(patience)
    }

    /// What was logged on a machine since the lab was built.
    pub fn log(&self, name: &str) -> Result<String> {
        let path = self.run_dir().join(format!("{name}.log"));
        std::fs::read_to_string(&path).with_context(|| format!("could not read {}", path.display()))
    }

    /// Whether what was started on a machine still runs; true where nothing was.
    pub fn is_running(&mut self, name: &str) -> Result<bool> {
        self.machine_mut(name)?.process.as_mut().map_or(Ok(true), Process::is_running)
    }

    /// Starts every director and every server.
    pub fn start_all(&mut self) -> Result<()> {
        self.layout.directors_and_servers().iter().try_for_each(|name| self.start(name))
    }

    pub fn launch(&mut self, machine: &str) -> Result<&mut Launch> {
        Ok(&mut self.machine_mut(machine)?.launch)
    }

    /// Puts the present ids of all directors into a machine's configuration, and says whether it joins.
    fn edit_ids(&self, machine: &str, configuration: &mut toml::Table) -> Result<()> {
        let is_director = matches!(self.machine(machine)?.kind, MachineKind::Director { .. });
        if !is_director {
            return Ok(());
        }
        let listed = configuration.get_mut("directors").and_then(toml::Value::as_array_mut);
        for director in listed.context("the configuration has no directors")? {
            let name = director["name"].as_str().context("a director has no name")?;
            if let Some(id) = self.machine(name)?.launch.joins_as {
                director["id"] = i64::from(id).into();
            }
        }
        if self.machine(machine)?.launch.joins_as.is_some() {
            configuration.insert("join".to_owned(), true.into());
        }
        Ok(())
    }
}
