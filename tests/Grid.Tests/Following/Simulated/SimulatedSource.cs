using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;

namespace Grid.Tests.Following.Simulated;

/// <summary>A source with a random stream in which no command can be repeated, skipped or reordered without a trace.</summary>
/// <param name="random">The random choices.</param>
/// <param name="pause">Returns a task that the simulation completes in a later step.</param>
internal sealed class SimulatedSource(SimRandom random, Func<Task> pause) : IFollowSource
{
    public static readonly string[] Keys = ["0a", "0b", "1a", "1b", "2a", "2b"];

    /// <summary>The group that ends at offset n has the index n - 1. Null is a flush.</summary>
    private readonly List<string[][]?> _groups = [];
    private readonly List<Dictionary<string, string>> _states = [[]];

    public IReadOnlyCollection<string> Schemes => [];

    public int Offset => _groups.Count;

    /// <summary>The lowest offset from which the stream can be resumed.</summary>
    public int BacklogStart { get; set; }

    /// <summary>Whether the source takes no more writes.</summary>
    public bool IsFrozen { get; private set; }

    public int Resumptions { get; private set; }

    public static byte[] Encode(params string[] words)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        byte[] bytes = words.Aggregate(new CommandWriter(buffer), static (command, word) => command.Add(word)).Written.ToArray();
        buffer.Release();
        return bytes;
    }

    public string? ValueAt(long offset, string key) => _states[(int)offset].GetValueOrDefault(key);

    public void Write()
    {
        Dictionary<string, string> state = new(_states[^1]);
        bool flushes = random.Chance(0.03);
        _groups.Add(flushes ? null : [.. Enumerable.Range(0, random.Below(3)).Select(_ => NextCommand(state))]);
        _states.Add(flushes ? [] : state);
    }

    public Task<FollowCheck> CheckAsync(FollowLink link, CancellationToken cancellation) => throw new NotSupportedException();

    public IFollowSession Open(IFollowTarget target) => new Session(this, target);

    private Task PauseAsync() => pause();

    private int Between(int low, int high) => random.Between(low, high);

    private string[] NextCommand(Dictionary<string, string> state)
    {
        (string key, string other, string mark) = (random.Pick(Keys), random.Pick(Keys), $"{Offset},");
        switch (state.ContainsKey(key) ? random.Below(5) : -1)
        {
            case 0 when key != other:
                state.Remove(key, out string? moved);
                state[other] = moved!;
                return ["RENAME", key, other];
            case 1:
                // Only a DEL of the source may remove the entry.
                return ["PEXPIREAT", key, "1"];
            default:
                state[key] = state.GetValueOrDefault(key) + mark;
                return ["APPEND", key, mark];
        }
    }

    private sealed class Session(SimulatedSource source, IFollowTarget target) : IFollowSession
    {
        private CommandStream? _stream;

        public async Task RunAsync(CancellationToken cancellation)
        {
            CommandStream? stream = CommandStream.Resume(target, "", await target.ReadPositionsAsync(cancellation));
            if (stream is null || !target.Link.IsComplete || stream.Applied.Offset < source.BacklogStart)
                stream = await SyncAsync(cancellation);
            else
                source.Resumptions++;
            _stream = stream;
            while (true)
            {
                await source.PauseAsync();
                await (source.Between(0, 4) == 0 ? stream.CheckpointAsync(cancellation) : ApplyNextAsync(stream, cancellation));
            }
        }

        public Task<FollowComparison> VerifyAsync(CancellationToken cancellation) => throw new NotSupportedException();

        public async Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation)
        {
            source.IsFrozen = true;
            while (_stream?.Applied.Offset != source.Offset)
            {
                await source.PauseAsync();
                cancellation.ThrowIfCancellationRequested();
            }

            return [];
        }

        private async Task<CommandStream> SyncAsync(CancellationToken cancellation)
        {
            await target.ResetAsync(cancellation);
            int offset = source.Offset;
            await Task.WhenAll(source._states[offset].Select(entry => target.ApplyAsync(
                new FollowBatch().Advance(entry.Key[0] - '0', [], []).Add(FollowerShards.Keyspace, Encode("SET", entry.Key, entry.Value)),
                cancellation)));
            CommandStream stream = await CommandStream.StartAsync(target, "", new StreamPosition(offset, []), cancellation);
            await target.CompleteSyncAsync(cancellation);
            return stream;
        }

        private Task ApplyNextAsync(CommandStream stream, CancellationToken cancellation)
        {
            int offset = (int)stream.Applied.Offset, end = Math.Min(source.Offset, offset + source.Between(1, 6));
            if (offset < end && source._groups[offset] is null)
                return stream.ClearAsync([FollowerShards.Keyspace], new StreamPosition(offset + 1, []), cancellation);
            CommandRound round = new();
            while (offset < end && source._groups[offset] is { } group)
            {
                foreach (string[] command in group)
                {
                    round.Add(FollowerShards.Keyspace, Encode(command));
                    foreach (string key in command.Intersect(Keys))
                        round.Touch(key[0] - '0');
                }

                round.EndGroup(new StreamPosition(++offset, Encoding.ASCII.GetBytes("id")));
            }

            return stream.ApplyAsync(round, cancellation);
        }
    }
}
