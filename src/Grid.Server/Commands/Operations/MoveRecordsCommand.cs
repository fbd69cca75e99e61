using System.CommandLine;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Operations;

/// <summary>
/// <c>grid records move</c>: migrates the metadata of a running cluster to the store configured in <c>Clustering:Next</c>.
/// </summary>
internal static class MoveRecordsCommand
{
    public static Command Create()
    {
        Option<bool> poll = new("--look") { Description = "Only show the progress of the migration." };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        ConnectOptions connect = new();
        Command move = new("move",
            "Migrate membership and shard records, without downtime, to the store that Clustering:Next specifies on all silos. Run it " +
            "again to resume an interrupted migration.")
        { poll, json };
        connect.AddTo(move);
        move.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            RecordsMove state = await cluster.Operator.MoveRecordsAsync(begin: false);
            if (!parsed.GetValue(poll) && state is { Done: false, Obstacle: null })
                state = await RunAsync(cluster.Operator, state, cancellation);
            if (parsed.GetValue(json))
                Terminal.WriteJson(state);
            else if (state.Obstacle is null)
                await Console.Out.WriteLineAsync(Describe(state), CancellationToken.None);
            if (state.Obstacle is { } problem)
                throw new CommandException(ExitCode.Failed,
                    $"cannot move the records: {problem}.{(state.Moved > 0 ? $" {Count(state)}." : "")}");
            return state.Done ? ExitCode.Done : ExitCode.No;
        });
        return move;
    }

    /// <summary>Describes the progress and the next step.</summary>
    internal static string Describe(RecordsMove state) => state.Done
        ? $"All {state.Records} membership and shard records are in {state.To}. Restart the silos one at a time with Clustering:Provider " +
            $"{state.To} and without Clustering:Next. Keep {state.From} available until the last silo has restarted."
        : state.Moved == 0
            ? $"All silos use {state.From} and have {state.To} as their next store. Run 'grid records move' to begin."
            : $"{Count(state)}. Run 'grid records move' to continue.";

    private static string Count(RecordsMove state) => string.Create(CultureInfo.InvariantCulture, $"{state.Moved} of {state.Records} records have moved from {state.From} to {state.To}");

    private static Task<RecordsMove> RunAsync(IGridOperatorGrain grid, RecordsMove state, CancellationToken cancellation) =>
        Terminal.ProgressAsync($"Moving records to {state.To}", state.Records, bytes: false, async report =>
        {
            while (state is { Done: false, Obstacle: null })
            {
                cancellation.ThrowIfCancellationRequested();
                state = await grid.MoveRecordsAsync(begin: true);
                report(state.Moved);
            }

            return state;
        });
}
