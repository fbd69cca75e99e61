using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Grid.Silo.Contracts;
using Grid.Silo.Operators;

namespace Grid.Server.Commands.Operations;

/// <summary><c>grid shard</c>: operations on individual shards.</summary>
internal static class ShardCommand
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    public static Command Create() => new("shard",
        "Move a shard, or recover it after data loss.")
    { CreateMove(), CreateRelease(), AcceptLossCommand.Create() };

    private static Command CreateMove()
    {
        Argument<string> shard = new("SHARD") { Description = "The shard number." };
        Argument<string> silo = new("SILO") { Description = "The name or address of the target silo." };
        Option<bool> force = new("--force") { Description = Refusal.ForceDescription };
        ConnectOptions connect = new();
        Command move = new("move",
            "Move a shard's primary to a silo without client errors, creating a copy there first if needed. The primary is pinned there " +
            "until the silo drains, stops or fails, or until another move or 'grid shard release'.")
        { shard, silo, force };
        connect.AddTo(move);
        move.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            int number = SiloNames.Shard(status, parsed.GetValue(shard)!);
            string address = SiloNames.Find(status, parsed.GetValue(silo)!);
            bool isForced = parsed.GetValue(force);
            if (!isForced)
            {
                if (!status.Shards[number].InSync.Contains(address))
                    UncheckedMemory.Warn(status, Terminal.Note);
                Refusal.ThrowIf(Preflight.CheckMove(status, number, address));
            }

            await MoveAsync(cluster.Operator, number, address, isForced, cancellation);
            await Console.Out.WriteLineAsync(
                $"The primary of shard {number} is on {SiloNames.Of(status, address)}.",
                CancellationToken.None);
            return ExitCode.Done;
        });
        return move;
    }

    private static Command CreateRelease()
    {
        Argument<string> shard = new("SHARD") { Description = "The shard number." };
        ConnectOptions connect = new();
        Command release = new("release", "Unpin a manually moved shard so that rebalancing can move it again.") { shard };
        connect.AddTo(release);
        release.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            int number = SiloNames.Shard(await cluster.Operator.AskStatusAsync(cancellation), parsed.GetValue(shard)!);
            if (await cluster.Operator.ReleaseShardAsync(number) is { } problem)
                throw new CommandException(ExitCode.Failed, $"cannot release shard {number}: {problem}.");
            await Console.Out.WriteLineAsync(
                $"Shard {number} is released and can be rebalanced if Grid:Rebalance is enabled.",
                CancellationToken.None);
            return ExitCode.Done;
        });
        return release;
    }

    private static async Task MoveAsync(IGridOperatorGrain grid, int shard, string address, bool isForced, CancellationToken cancellation)
    {
        string reported = "";
        while (true)
        {
            MoveProgress progress = await ForcedCalls.RunAsync(isForced, () => grid.MoveShardAsync(shard, address));
            if (progress.Problem is { } problem)
                throw new CommandException(ExitCode.Failed, $"cannot move shard {shard}: {problem}.");
            if (progress.Done)
                return;
            if (progress.Phase != reported)
                Terminal.Note($"shard {shard}: {progress.Phase}");
            reported = progress.Phase;
            await Task.Delay(Pause, cancellation);
        }
    }
}
