using Grid.Commands;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Applies rounds without the commands that use stale keys, and makes the keys of a failing group stale. Not thread-safe.</summary>
/// <remarks>
/// A skipped command makes every key stale that it writes. Its group still advances all of its shards, so the position of each shard lists
/// that shard's stale keys.
/// </remarks>
internal sealed class RoundApplier(CommandStream stream, StaleKeys stale)
{
    private readonly CommandRound _filtered = new();
    private readonly CommandKeys _keys = new();
    private readonly PooledList<(int Start, int Length)> _ranges = [];

    /// <summary>Applies the complete groups of a round.</summary>
    /// <exception cref="FollowException">A group failed that no copy can replace. The groups before it are applied.</exception>
    public async Task ApplyAsync(CommandRound round, CancellationToken cancellation)
    {
        for (int first = 0, failed = -1; ; failed = first)
        {
            CommandRound applied = stale.IsEmpty && first == 0 ? round : Filter(round, first);
            stream.Gaps = stale.Encode();
            try
            {
                await stream.ApplyAsync(applied, cancellation).ConfigureAwait(false);
                return;
            }
            catch (FollowException)
            {
                while (round.EndOf(first).Offset <= stream.Applied.Offset)
                    first++;
                if (first == failed)
                    throw;
                for (int index = round.FirstCommandOf(first); index < round.FirstCommandOf(first + 1); index++)
                    Skip(round.KeyspaceAt(index), round.CommandAt(index), isForced: true);
            }
        }
    }

    /// <summary>Applies a command that clears keyspaces.</summary>
    public Task ClearAsync(IReadOnlyCollection<string> keyspaces, StreamPosition end, CancellationToken cancellation)
    {
        stale.OnCleared(keyspaces);
        return stream.ClearAsync(keyspaces, end, cancellation);
    }

    private CommandRound Filter(CommandRound round, int first)
    {
        _filtered.Clear();
        for (int group = first; group < round.Groups; group++)
        {
            for (int index = round.FirstCommandOf(group); index < round.FirstCommandOf(group + 1); index++)
            {
                if (!Skip(round.KeyspaceAt(index), round.CommandAt(index), isForced: false))
                    _filtered.Add(round.KeyspaceAt(index), round.CommandAt(index));
            }

            foreach (int shard in round.ShardsOf(group))
                _filtered.Touch(shard);
            _filtered.EndGroup(round.EndOf(group));
        }

        return _filtered;
    }

    /// <summary>Makes the written keys of a command stale, if it uses a stale key or is forced. Returns whether it did.</summary>
    private bool Skip(string keyspace, ReadOnlySpan<byte> command, bool isForced)
    {
        // The libraries are not a key of the source.
        if (keyspace == FunctionEntry.Keyspace)
            return false;
        CommandArguments arguments = CommandArguments.Parse(command, _ranges);
        List<KeyUse> uses = _keys.Find(keyspace, CommandTable.Standard.Find(arguments[0])!, arguments);
        bool skips = isForced;
        foreach (KeyUse use in uses)
            skips |= stale.Find(use.Keyspace, arguments[use.Index]) is not null;
        if (!skips)
            return false;
        foreach (KeyUse use in uses)
        {
            StaleKey? key = use.IsWritten ? stale.Add(use.Keyspace, arguments[use.Index]) : stale.Find(use.Keyspace, arguments[use.Index]);
            key?.IsLinked |= uses.Count > 1;
        }

        return true;
    }
}
