using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Examples.Running;

/// <summary>Runs an example exactly as printed: a complete program that builds its own host and runs until the host stops.</summary>
internal static class Program
{
    /// <summary>The wait limit. It is long because examples run at a lower priority than concurrent tests.</summary>
    public static TimeSpan WaitLimit { get; } = TimeSpan.FromMinutes(5);

    /// <summary>Extends the call timeout (5 s) and the connect timeout (30 s), which a busy machine can exceed.</summary>
    public static void UseLongTimeout(GridClientOptions client) => client.Timeout = client.ConnectTimeout = WaitLimit;

    /// <summary>Runs a program as each silo of a cluster from <c>grid init</c>, uses the first one, and stops them.</summary>
    public static Task RunAsync(Func<string[], Task> program, Func<IHost, Task> use) => RunAsync(program, [], use);

    /// <summary>The same, with additional arguments for every silo.</summary>
    public static async Task RunAsync(Func<string[], Task> program, string[] args, Func<IHost, Task> use)
    {
        RunningProgram[] silos = await StartClusterAsync(program, args);
        try
        {
            await use(silos[0].Host);
        }
        finally
        {
            await StopClusterAsync(silos);
        }
    }

    /// <summary>Starts three silos, and waits until each has a copy of every shard.</summary>
    public static async Task<RunningProgram[]> StartClusterAsync(Func<string[], Task> program, string[] args)
    {
        RunningProgram[] silos = await Task.WhenAll(InitFiles.NewCluster().Select(own => StartAsync(program, [.. own, .. args])));
        IGridOperatorGrain cluster = silos[0].Host.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        using CancellationTokenSource limit = new(WaitLimit);
        while (!await HasCopiesAsync(cluster, silos.Length))
            await Task.Delay(100, limit.Token);
        return silos;
    }

    public static Task StopClusterAsync(RunningProgram[] silos) => Task.WhenAll(silos.Select(static silo => silo.DisposeAsync().AsTask()));

    /// <summary>Starts a program, and waits until its host has started.</summary>
    public static async Task<RunningProgram> StartAsync(Func<string[], Task> program, string[] args)
    {
        using HostCatcher hosts = new();
        Task running = hosts.Run(() => program(args));
        IHost host = await Task.WhenAny(hosts.Built, running) == running ? throw await EndOf(running) : await hosts.Built;
        IHostApplicationLifetime lifetime = host.Services.GetRequiredService<IHostApplicationLifetime>();
        TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenRegistration registration = lifetime.ApplicationStarted.Register(started.SetResult);
        if (await Task.WhenAny(started.Task, running) == running)
            throw await EndOf(running);
        return new RunningProgram(host, running);
    }

    /// <summary>Runs a program that exits by itself.</summary>
    public static async Task RunToEndAsync(Func<string[], Task> program, string[] args)
    {
        using HostCatcher hosts = new();
        await hosts.Run(() => program(args));
    }

    /// <summary>Returns an HTTP client for the host's web application.</summary>
    public static HttpClient HttpOf(IHost host)
    {
        IServer server = host.Services.GetRequiredService<IServer>();
        return new HttpClient { BaseAddress = new Uri(server.Features.Get<IServerAddressesFeature>()!.Addresses.First()), Timeout = WaitLimit };
    }

    private static async Task<bool> HasCopiesAsync(IGridOperatorGrain cluster, int copies)
    {
        try
        {
            return (await cluster.GetStatusAsync()).Shards.All(shard => shard.InSync.Count == copies);
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException or GridUnavailableException)
        {
            // On a busy machine, the first connections between the silos can time out.
            return false;
        }
    }

    private static async Task<Exception> EndOf(Task running)
    {
        await running;
        return new InvalidOperationException("The program ended before it had started a host.");
    }

    /// <summary>Captures the host that a program builds through its diagnostic events, as the .NET tools do.</summary>
    private sealed class HostCatcher : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
    {
        private static readonly AsyncLocal<HostCatcher?> Mine = new();

        private readonly TaskCompletionSource<IHost> _built = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly List<IDisposable> _subscriptions = [];
        private readonly IDisposable _all;

        public HostCatcher() => _all = DiagnosticListener.AllListeners.Subscribe(this);

        public Task<IHost> Built => _built.Task;

        public Task Run(Func<Task> program) => Task.Run(async () =>
        {
            Mine.Value = this;
            await program();
        });

        public void OnNext(DiagnosticListener value)
        {
            if (value.Name == "Microsoft.Extensions.Hosting")
                _subscriptions.Add(value.Subscribe(this));
        }

        public void OnNext(KeyValuePair<string, object?> value)
        {
            if (Mine.Value != this || value is not { Key: "HostBuilt", Value: IHost host })
                return;

            // The host has not started yet.
            UseLongTimeout(host.Services.GetRequiredService<IOptions<GridClientOptions>>().Value);

            // By default, grains have 30 s to respond and the host has less than a minute to stop.
            host.Services.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.ResponseTimeout = TimeSpan.FromMinutes(2);
            host.Services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout = WaitLimit;
            _built.TrySetResult(host);
        }

        public void OnCompleted()
        {
        }

        public void OnError(Exception error)
        {
        }

        public void Dispose()
        {
            // Concurrent examples build hosts too. Their listeners are delivered one at a time, and none after this call.
            _all.Dispose();
            _subscriptions.ForEach(static subscription => subscription.Dispose());
        }
    }
}
