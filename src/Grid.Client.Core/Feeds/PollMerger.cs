using System.Runtime.InteropServices;
using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>Combines the readers of a feed into <see cref="SharedPoll"/>s, so that the shard reads its log once for all of them.</summary>
/// <remarks>Not thread-safe. A reader that lags polls alone until it has the position of the others.</remarks>
internal sealed class PollMerger
{
    private readonly Dictionary<(string Keyspace, OperationFlags Flags, (ulong, long) Position), SharedPoll?> _open = [];
    private readonly List<SharedPoll> _shared = [];
    private readonly List<IShardPoll> _polls = [];

    /// <summary>Returns the operations for the subscribers. They are valid until the next call.</summary>
    public List<IShardPoll> Merge(List<IShardSubscriber> subscribers)
    {
        _open.Clear();
        _polls.Clear();
        int used = 0;
        foreach (IShardSubscriber subscriber in subscribers)
        {
            if (subscriber is not ShardReader { CanSharePoll: true } reader)
            {
                _polls.Add(subscriber);
                continue;
            }

            ref SharedPoll? shared =
                ref CollectionsMarshal.GetValueRefOrAddDefault(_open, (reader.Keyspace, reader.Flags, reader.Next), out _);
            if (shared?.HasCapacityFor(reader) != true)
                shared = Reuse(used++);
            shared.Add(reader);
        }

        _shared.RemoveRange(used, _shared.Count - used);
        foreach (SharedPoll shared in _shared)
            _polls.Add(shared.Readers is [var only] ? only : shared);
        return _polls;
    }

    private SharedPoll Reuse(int index)
    {
        if (index == _shared.Count)
            _shared.Add(new SharedPoll());
        _shared[index].Clear();
        return _shared[index];
    }
}
