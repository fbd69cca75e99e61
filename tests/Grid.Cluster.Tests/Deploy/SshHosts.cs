using Grid.Cluster.Tests.Server;
using Grid.Server.Programs;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>
/// Debian hosts on loopback addresses, each with its own files, users and processes, and with real sshd and sudo. The scripts in the folder
/// Hosts boot them. Their .NET runtime is not on the PATH.
/// </summary>
internal sealed class SshHosts(TemporaryDirectory home) : IAsyncDisposable
{
    private static readonly TimeSpan CommandTime = TimeSpan.FromMinutes(10);

    private readonly Dictionary<string, ChildProcess> _running = [];
    private readonly int _port = Ports.Free(1)[0];

    /// <summary>The directory with the <c>ssh</c> that is configured for these hosts.</summary>
    public string Programs => home.Sub("programs");

    /// <summary>A directory that has the same path on this machine and in all containers.</summary>
    public string Shared => home.Sub("shared");

    private string Key => Path.Combine(home.Sub("ssh"), "key");

    public string RootOf(string host) => home.Sub($"hosts/{host}");

    /// <summary>Boots containers, in which a script stands in for systemd. A host keeps the files of its previous boot.</summary>
    public async Task BootAsync(string hosts, string shell = "/bin/sh", bool hasRuntime = true)
    {
        foreach (string host in hosts.Split(' '))
            await BootAsync(host, "host", ["unshare", "--mount", "--pid", "--kill-child", "sh", Script("boot-container")], shell, hasRuntime);
    }

    /// <summary>Boots an emulated machine with real systemd. It cannot reach other hosts.</summary>
    public Task BootGuestAsync(string host) => BootAsync(host, "guest", ["sh", Script("boot-guest")], "/bin/sh", hasRuntime: true);

    /// <summary>Kills all processes of a host.</summary>
    public async Task PowerOffAsync(string host)
    {
        if (_running.Remove(host, out ChildProcess? machine))
            await machine.DisposeAsync();
    }

    /// <summary>Runs a script as root, and returns its output.</summary>
    public async Task<string> RunAsync(string host, string script) => (await TryRunAsync(host, script)).Expect(0).Output.Trim();

    /// <summary>Repeats a script until it succeeds.</summary>
    public async Task WaitUntilAsync(string host, string script)
    {
        long began = TimeProvider.System.GetTimestamp();
        while (await TryRunAsync(host, script) is { ExitCode: not 0 } failed)
        {
            bool isOver = _running[host].HasExited || TimeProvider.System.GetElapsedTime(began) > CommandTime;
            Assert.False(isOver, $"'{script}' fails on {host}:\n{failed.Output}{failed.Errors}\n{_running[host].Errors}");
            await Task.Delay(TimeSpan.FromSeconds(1), TestContext.Current.CancellationToken);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (string host in _running.Keys.ToArray())
            await PowerOffAsync(host);
    }

    private static string Script(string name) => Path.Combine(ConfigurationPagesTests.Root(), "tests/Grid.Cluster.Tests/Deploy/Hosts", name);

    private async Task BootAsync(string host, string image, string[] command, string shell, bool hasRuntime)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "This test creates hosts, which needs root.");
        if (!File.Exists(Key))
            await ConfigureClientAsync();
        IEnumerable<string> runtimeVariables = GridBinary.Runtime.Select(static variable => $"{variable.Key}={variable.Value}");
        _running[host] = ChildProcess.Start(command[0], command[1..], RootOf(host), new Dictionary<string, string>
        {
            ["ROOT"] = RootOf(host),
            ["IMAGE"] = UnpackedPackages.Need(image),
            ["KEY"] = Key,
            ["SHARED"] = Shared,
            ["ENDPOINT"] = $"{host}:{_port}",
            ["LOGIN_SHELL"] = shell,
            ["RUNTIME"] = hasRuntime ? Path.GetDirectoryName(DotnetInstallation.Executable)! : "",
            ["SERVICE_VARIABLES"] = string.Join(' ', [.. runtimeVariables, .. OperatorMachine.SiloVariables]),
        });
        await WaitUntilAsync(host, "true");
    }

    /// <summary>ssh has no variable that selects its configuration, so a wrapper passes it. The default key exchange is costly.</summary>
    private async Task ConfigureClientAsync()
    {
        string script = $"""
            ssh-keygen -q -t ecdsa -N '' -f key
            echo "* $(cat key.pub)" >known_hosts
            printf '%s\n' 'User ops' 'Port {_port}' 'IdentityFile {Key}' "UserKnownHostsFile $PWD/known_hosts" 'BatchMode yes' \
                'IdentityAgent none' 'KexAlgorithms ecdh-sha2-nistp256' 'Ciphers aes128-gcm@openssh.com' >config
            printf '#!/bin/sh\nexec %s -F %s -oConnectTimeout=120 "$@"\n' {Tool.Need("ssh")} "$PWD/config" >{Programs}/ssh
            chmod 755 {Programs}/ssh {Shared}
            """;
        (await RunLocallyAsync(script)).Expect(0);
    }

    private Task<CommandOutcome> TryRunAsync(string host, string script) =>
        RunLocallyAsync($"{Programs}/ssh {host} sudo sh -e <<'END'\nPATH=/usr/local/bin:$PATH\n{script}\nEND");

    private async Task<CommandOutcome> RunLocallyAsync(string script)
    {
        await using ChildProcess shell = ChildProcess.Start("sh", ["-ec", script], home.Sub("ssh"));
        return new CommandOutcome(await shell.ExitAsync(CommandTime), shell.Output, shell.Errors);
    }
}
