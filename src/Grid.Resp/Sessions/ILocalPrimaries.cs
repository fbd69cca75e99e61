using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Executes commands on this silo's primaries, if their replies need not wait. Implementations are thread-safe.</summary>
/// <remarks>Such a command is never retried, so it needs no batch and no number.</remarks>
internal interface ILocalPrimaries
{
    /// <summary>The silo's routing, for a <see cref="DirectWindow"/>. The primaries decline the window if it is outdated.</summary>
    KeyspaceRouting Routing { get; }

    /// <summary>Whether this silo has every primary, and their writes wait for no replica or disk.</summary>
    bool IsEverything { get; }

    /// <summary>Returns whether <see cref="Execute"/> is likely to answer a command for a shard.</summary>
    bool CanExecute(int shard, bool isWrite);

    /// <summary>Like <see cref="CanExecute"/>, for a get, which a replica can answer too.</summary>
    bool CanGet(int shard) => CanExecute(shard, isWrite: false);

    /// <summary>Executes commands in order on this thread, up to the first one that is declined. A declined command has no effect.</summary>
    /// <remarks>It can instead skip a get by setting <see cref="DirectCommand.IsCall"/>, and continue with gets for other shards.</remarks>
    /// <param name="window">The commands. Each answered or skipped one gets its <see cref="DirectCommand.ReplyStart"/>.</param>
    /// <param name="replies">Receives the replies.</param>
    /// <returns>The number of commands that were answered or skipped.</returns>
    int Execute(DirectWindow window, RespWriter replies);
}
