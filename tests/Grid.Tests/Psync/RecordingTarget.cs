using System.Text;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;

namespace Grid.Tests.Psync;

/// <summary>A target with four shards, chosen by the last byte of a key, that only records the commands that it gets.</summary>
internal sealed class RecordingTarget(string databases = "0=a,1=b", bool isWholeServer = false) : IFollowTarget
{
    public List<string> Commands { get; } = [];

    public FollowLink Link { get; } = new()
    {
        Source = "redis://source",
        Keyspaces = isWholeServer ? ["grid.functions"] : [],
        Options = { ["databases"] = databases },
    };

    public int ShardCount => 4;

    /// <summary>Returns the commands of a batch as <c>keyspace: words</c>.</summary>
    public static List<string> CommandsOf(FollowBatch batch)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        batch.Write(buffer, new FollowFence("link", "token", 1));
        string[] pairs = WordsOf(buffer.Span)[^(2 * batch.Count)..];
        return [.. pairs.Chunk(2).Select(static pair => $"{pair[0]}: {string.Join(' ', WordsOf(Encoding.Latin1.GetBytes(pair[1])))}")];
    }

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => key.IsEmpty ? 0 : key[^1] % ShardCount;

    public Task ApplyAsync(FollowBatch batch, CancellationToken cancellation)
    {
        Commands.AddRange(CommandsOf(batch));
        return Task.CompletedTask;
    }

    public Task<FollowRecord[]> ReadPositionsAsync(CancellationToken cancellation) => throw new NotSupportedException();

    public Task BeginSyncAsync(CancellationToken cancellation) => throw new NotSupportedException();

    public Task ResetAsync(CancellationToken cancellation) => throw new NotSupportedException();

    public Task CompleteSyncAsync(CancellationToken cancellation) => throw new NotSupportedException();

    public Task SaveStateAsync(string state, CancellationToken cancellation) => throw new NotSupportedException();

    public void Report(FollowProgress progress) => throw new NotSupportedException();

    public void ReportGaps(string stream, FollowGaps gaps) => throw new NotSupportedException();

    private static string[] WordsOf(ReadOnlySpan<byte> encoded)
    {
        CommandArguments arguments = CommandArguments.Parse(encoded, []);
        string[] words = new string[arguments.Count];
        for (int i = 0; i < words.Length; i++)
            words[i] = Encoding.Latin1.GetString(arguments[i]);
        return words;
    }
}
