using System.CommandLine;
using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Server.Commands.Status;

/// <summary><c>grid top</c>: shows live cluster activity in the terminal.</summary>
internal static class TopCommand
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SamplesTime = TimeSpan.FromMinutes(1);

    public static Command Create()
    {
        Option<bool> once = new("--once")
        {
            Description = "Print one snapshot and exit. This is the default when the output is not a terminal.",
        };
        ConnectOptions connect = new();
        Command top = new("top", "Show live operations, latency, memory, lag, syncs, hot keys and recent events until Ctrl-C.") { once };
        connect.AddTo(top);
        top.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            TopView view = new();
            if (parsed.GetValue(once) || Console.IsOutputRedirected)
            {
                TopSnapshot first = await InspectAsync(cluster.Operator);
                view.Observe(first);
                if (StatusView.IsSyncing(first.Status))
                {
                    // Take a second sample to compute the rate of the syncs.
                    await Task.Delay(Period, cancellation);
                    first = await InspectAsync(cluster.Operator);
                    view.Observe(first);
                }

                Terminal.Out.Write(view.Render(first, eventsMax: 10, KeyActivity.MaxListed));
                return ExitCode.Done;
            }

            await WatchAsync(cluster.Operator, view, cancellation);
            return ExitCode.Done;
        });
        return top;
    }

    private static Task WatchAsync(IGridOperatorGrain grid, TopView view, CancellationToken cancellation)
    {
        return Terminal.Out.Live(new Text("")).AutoClear(true).Overflow(VerticalOverflow.Crop).Cropping(VerticalOverflowCropping.Bottom)
            .StartAsync(live => LiveView.RunAsync(Period, () => RefreshAsync(live), cancellation));

        async Task RefreshAsync(LiveDisplayContext live)
        {
            TopSnapshot now = await OperatorCalls.ReadAsync(() => InspectAsync(grid), cancellation);
            view.Observe(now);
            int freeLines = Terminal.Out.Profile.Height - now.Status.Silos.Count - 14;

            // The three lists of keys and shards take up to half of those lines.
            live.UpdateTarget(view.Render(now, Math.Clamp(freeLines, 3, 30), maxKeys: Math.Max(1, freeLines / 6)));
        }
    }

    private static async Task<TopSnapshot> InspectAsync(IGridOperatorGrain grid)
    {
        Task<IReadOnlyList<SiloSamples>> samples = grid.GetSamplesAsync(DateTimeOffset.UtcNow - SamplesTime);
        Task<EventPage> events = grid.GetEventsAsync(new EventQuery { Most = 30 });
        ClusterStatus status = await grid.GetStatusAsync();
        return new TopSnapshot(status, await samples, await events, Stopwatch.GetTimestamp());
    }
}

/// <summary>The result of one poll of the cluster.</summary>
internal sealed record TopSnapshot(ClusterStatus Status, IReadOnlyList<SiloSamples> Samples, EventPage Events, long Timestamp);
