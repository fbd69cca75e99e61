using System.Diagnostics;
using System.Globalization;
using System.Runtime.CompilerServices;
using Grid.Benchmarks.Caches;
using Grid.Client;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Benchmarks.Jobs;

/// <summary>
/// Compares a work queue on three silos with BullMQ on Valkey with a replica, in interleaved rounds. In a round, producers enqueue jobs one
/// at a time while one worker runs an empty handler. It ends when the last completion is stored.
/// </summary>
internal static class JobThroughput
{
    public const string CommandName = "jobs";

    private const int DefaultFirstPort = 28520;
    private const int Producers = 10;
    private const int Concurrency = 20;
    private const int JobsPerRound = 5000;
    private const int Rounds = 7;
    private const int WarmUpRounds = 10;

    /// <summary>Long enough for the runtime to optimize the code of the silos and the client.</summary>
    private static readonly TimeSpan GridWarmUp = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RoundTimeout = TimeSpan.FromMinutes(2);
    private static readonly string Text = new('x', 100);

    public static async Task RunAsync(string[] arguments)
    {
        int firstPort = DefaultFirstPort;
        bool isValid = arguments is [_] || (arguments is [_, var port] && int.TryParse(port, out firstPort));
        if (!isValid || !File.Exists(arguments[0]))
        {
            Console.Error.WriteLine("Usage: jobs GRID_EXECUTABLE [FIRST_PORT]. It needs valkey-server and node, and bullmq in NODE_PATH.");
            Environment.ExitCode = 2;
            return;
        }

        using JobServers servers = new(firstPort);
        await servers.StartValkeyAsync();
        Process bullMq = servers.Start("node", ScriptPath(), $"{servers.ValkeyPort}", $"{Producers}", $"{Concurrency}", $"{JobsPerRound}");
        for (int i = 0; i < WarmUpRounds; i++)
            await RunRoundAsync(bullMq);
        await servers.StartGridAsync(Path.GetFullPath(arguments[0]));
        using IHost client = await CacheHosts.StartAsync(static host => host.AddGridClient(), $"ConnectionStrings:grid={servers.Gateways}");
        await CompareAsync(client.Services.GetRequiredService<IGrid>().GetWorkQueue<Mail>("mail"), bullMq);
        await client.StopAsync();
    }

    private static string ScriptPath([CallerFilePath] string path = "") => Path.Combine(Path.GetDirectoryName(path)!, "bullmq-rounds.js");

    private static async Task CompareAsync(WorkQueue<Mail> queue, Process bullMq)
    {
        using CancellationTokenSource stopping = new();
        long handled = 0;
        long sent = 0;
        Task worker = queue.RunWorkerAsync(HandleAsync, new WorkerOptions { MaxConcurrency = Concurrency }, stoppingToken: stopping.Token);
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < GridWarmUp; sent += JobsPerRound)
            await RunRoundAsync(queue).WaitAsync(RoundTimeout);

        List<(double Grid, double BullMq)> rates = [];
        for (int round = 1; round <= Rounds; round++, sent += JobsPerRound)
        {
            rates.Add((await RunRoundAsync(queue).WaitAsync(RoundTimeout), await RunRoundAsync(bullMq)));
            CacheHosts.Print($"Round {round}: Grid {rates[^1].Grid:N0} jobs/s, BullMQ {rates[^1].BullMq:N0} jobs/s");
        }

        await stopping.CancelAsync();
        await worker;
        if (handled != sent)
            throw new InvalidOperationException($"The worker handled {handled} jobs, but {sent} were enqueued.");
        double grid = rates.Select(static rate => rate.Grid).Order().ElementAt(Rounds / 2);
        double other = rates.Select(static rate => rate.BullMq).Order().ElementAt(Rounds / 2);
        CacheHosts.Print($"Median: Grid {grid:N0} jobs/s, BullMQ {other:N0} jobs/s, ratio {grid / other:F2}");

        Task HandleAsync(Job<Mail> job, CancellationToken token)
        {
            Interlocked.Increment(ref handled);
            return Task.CompletedTask;
        }
    }

    private static async Task<double> RunRoundAsync(WorkQueue<Mail> queue)
    {
        int next = 0;
        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(Enumerable.Range(0, Producers).Select(_ => ProduceAsync()));
        while (await queue.GetStatusAsync() is not { Ready: 0, Running: 0 })
            await Task.Delay(1);
        return JobsPerRound / Stopwatch.GetElapsedTime(start).TotalSeconds;

        async Task ProduceAsync()
        {
            while (Interlocked.Increment(ref next) is <= JobsPerRound and var number)
                await queue.EnqueueAsync(new Mail($"user{number}", Text));
        }
    }

    private static async Task<double> RunRoundAsync(Process bullMq)
    {
        await bullMq.StandardInput.WriteLineAsync();
        string rate = await bullMq.StandardOutput.ReadLineAsync().WaitAsync(RoundTimeout)
            ?? throw new InvalidOperationException("The BullMQ script has ended. Check that NODE_PATH has the bullmq package.");
        return double.Parse(rate, CultureInfo.InvariantCulture);
    }

    internal sealed record Mail(string To, string Text);
}
