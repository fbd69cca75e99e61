using System.CommandLine;
using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Server.Commands.Status;

/// <summary><c>grid status</c>: shows silos, shards and their copies.</summary>
internal static class StatusCommand
{
    /// <summary>The most samples that one status takes while shards change their primaries.</summary>
    internal const int MaxHandOverSamples = 10;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RateTime = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan HandOverPause = TimeSpan.FromMilliseconds(200);

    public static Command Create()
    {
        Option<bool> watch = new("--watch", "-w") { Description = "Refresh every second until Ctrl-C." };
        Option<bool> json = new("--json") { Description = "Print the status as JSON. With --watch, prints one object per line." };
        Option<bool> all = new("--all") { Description = "List every shard. By default, healthy shards are omitted when there are many." };
        ConnectOptions connect = new();
        Command status = new("status",
            "Show silos, shards, roles, epochs, offsets, lag and syncs in progress. Exits with code 1 if a shard has no primary. " +
            "During a rebalance, it waits about 2 s for a handover to complete.")
        { watch, json, all };
        connect.AddTo(status);
        status.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            StatusView view = new(parsed.GetValue(all));
            if (!parsed.GetValue(watch))
                return await ShowOnceAsync(cluster.Operator, view, parsed.GetValue(json), cancellation);
            await WatchAsync(cluster.Operator, view, parsed.GetValue(json), cancellation);
            return ExitCode.Done;
        });
        return status;
    }

    /// <summary>Samples the status again while a rebalance may explain a missing primary, because a handover isn't an outage.</summary>
    internal static Task<ClusterStatus> SampleAsync(Func<Task<ClusterStatus>> ask, TimeSpan pause, CancellationToken cancellation) =>
        StatusSamples.UntilSettledAsync(ask, MayBeHandingOver, MaxHandOverSamples - 1, pause, cancellation);

    private static bool MayBeHandingOver(ClusterStatus status) => status.Rebalance is { Moving: > 0 } && StatusSamples.LacksPrimary(status);

    private static async Task<int> ShowOnceAsync(IGridOperatorGrain grid, StatusView view, bool json, CancellationToken cancellation)
    {
        ClusterStatus status = await AskAsync();
        if (json)
        {
            Terminal.WriteJson(status);
        }
        else
        {
            view.Observe(status, Stopwatch.GetTimestamp());
            if (StatusView.IsSyncing(status))
            {
                // Take a second sample to compute the rate of the syncs.
                await Task.Delay(RateTime, cancellation);
                status = await AskAsync();
                view.Observe(status, Stopwatch.GetTimestamp());
            }

            Terminal.Out.Write(view.Render(status));
        }

        return StatusSamples.LacksPrimary(status) ? ExitCode.Failed : ExitCode.Done;

        Task<ClusterStatus> AskAsync() => SampleAsync(() => grid.AskStatusAsync(cancellation), HandOverPause, cancellation);
    }

    private static async Task WatchAsync(IGridOperatorGrain grid, StatusView view, bool json, CancellationToken cancellation)
    {
        if (json)
        {
            await ShowAsync(static status => Terminal.WriteJson(status, oneLine: true));
        }
        else if (Console.IsOutputRedirected)
        {
            await ShowAsync(status => Terminal.Out.Write(view.Render(status)));
        }
        else
        {
            await Terminal.Out.Live(new Text("")).AutoClear(false).Overflow(VerticalOverflow.Ellipsis)
                .StartAsync(live => ShowAsync(status => live.UpdateTarget(view.Render(status))));
        }

        Task ShowAsync(Action<ClusterStatus> show) => LiveView.RunAsync(
            Period,
            async () =>
            {
                ClusterStatus status = await grid.AskStatusAsync(cancellation);
                view.Observe(status, Stopwatch.GetTimestamp());
                show(status);
            },
            cancellation);
    }
}
