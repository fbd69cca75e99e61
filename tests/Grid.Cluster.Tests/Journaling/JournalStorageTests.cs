using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client;
using Grid.Journaling;
using Grid.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Journaling;
using Orleans.Storage;
using Xunit;

#pragma warning disable ORLEANSEXP005 // Orleans' journaling is experimental.

namespace Grid.Cluster.Tests.Journaling;

/// <summary>Tests the journal storage and its catalog on an in-process grid.</summary>
public sealed class JournalStorageTests : IAsyncDisposable
{
    private const string Keyspace = "journals";
    private const int CompactionThreshold = 4;

    private readonly InProcessGrid _grid = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _grid.DisposeAsync();

    [Fact]
    public async Task Appends_follow_the_last_snapshot_and_a_delete_leaves_no_entry()
    {
        IJournalStorage storage = Open();
        await storage.AppendAsync(Bytes("a"), Token);
        await storage.AppendAsync(Bytes("b"), Token);
        Assert.Equal("ab", await ReadAsync(Open()));
        await storage.ReplaceAsync(Bytes("S"), Token);
        await storage.AppendAsync(Bytes("c"), Token);
        Assert.Equal("Sc", await ReadAsync(Open()));

        await storage.DeleteAsync(Token);
        Assert.Empty(await _grid.GetKeyspace(Keyspace).ScanAsync(cancellationToken: Token).ToListAsync(Token));
        await storage.AppendAsync(Bytes("d"), Token);
        Assert.Equal("d", await ReadAsync(Open()));
    }

    [Theory]
    [InlineData("append")]
    [InlineData("replace")]
    [InlineData("delete")]
    public async Task A_stale_writer_gets_a_conflict_and_changes_nothing(string operation)
    {
        IJournalStorage stale = Open();
        await stale.AppendAsync(Bytes("a"), Token);
        IJournalStorage current = Open();
        await ReadAsync(current);
        await current.AppendAsync(Bytes("b"), Token);

        await Assert.ThrowsAsync<InconsistentStateException>(() => operation switch
        {
            "append" => stale.AppendAsync(Bytes("x"), Token).AsTask(),
            "replace" => stale.ReplaceAsync(Bytes("x"), Token).AsTask(),
            _ => stale.DeleteAsync(Token).AsTask(),
        });
        Assert.Equal("ab", await ReadAsync(stale));
        await stale.AppendAsync(Bytes("c"), Token);
    }

    [Fact]
    public async Task A_writer_is_stale_after_the_journal_was_recreated_with_the_same_content()
    {
        IJournalStorage stale = Open();
        await stale.AppendAsync(Bytes("a"), Token);
        await Open().DeleteAsync(Token);
        await Open().AppendAsync(Bytes("a"), Token);
        await Assert.ThrowsAsync<InconsistentStateException>(() => stale.AppendAsync(Bytes("x"), Token).AsTask());
    }

    [Fact]
    public async Task Of_the_writers_that_found_no_journal_exactly_one_succeeds()
    {
        IJournalStorage[] writers = [.. Enumerable.Range(0, 8).Select(_ => Open())];
        await Task.WhenAll(writers.Select(ReadAsync));
        Exception?[] errors = await Task.WhenAll(
            writers.Select((writer, i) => Record.ExceptionAsync(() => writer.AppendAsync(Bytes($"{i}"), Token).AsTask()).AsTask()));
        Assert.Equal(writers.Length - 1, errors.OfType<InconsistentStateException>().Count());
        Assert.Equal($"{Array.IndexOf(errors, null)}", await ReadAsync(Open()));
    }

    [Fact]
    public async Task A_new_job_owner_makes_the_writer_stale_but_other_metadata_does_not()
    {
        IJournalStorage writer = Open();
        await writer.CreateIfNotExistsAsync(Property(GridJournalStorage.JobOwnerProperty, "silo-1"), Token);
        await Open().UpdateMetadataAsync(Property("closed", "true"), cancellationToken: Token);
        await writer.AppendAsync(Bytes("a"), Token);
        await Open().UpdateMetadataAsync(Property(GridJournalStorage.JobOwnerProperty, "silo-2"), cancellationToken: Token);
        await Assert.ThrowsAsync<InconsistentStateException>(() => writer.AppendAsync(Bytes("x"), Token).AsTask());
    }

    [Fact]
    public async Task Of_concurrent_updates_with_one_ETag_exactly_one_is_applied()
    {
        Assert.Null(await Open().UpdateMetadataAsync(Property("owner", "nobody"), cancellationToken: Token));
        Assert.True(await Open().CreateIfNotExistsAsync(Property("old", "1"), Token));
        Assert.False(await Open().CreateIfNotExistsAsync(Property("other", "2"), Token));
        string? eTag = (await Open().GetMetadataAsync(Token))!.ETag;

        IJournalMetadata?[] results = await Task.WhenAll(
            Enumerable.Range(0, 8).Select(i => Open().UpdateMetadataAsync(Property("owner", $"{i}"), ["old"], eTag, Token).AsTask()));
        IJournalMetadata winner = Assert.Single(results.OfType<IJournalMetadata>());
        IJournalMetadata stored = (await Open().GetMetadataAsync(Token))!;
        Assert.Equal(winner.ETag, stored.ETag);
        Assert.Equal(Property("owner", $"{Array.IndexOf(results, winner)}"), stored.Properties);
    }

    [Fact]
    public async Task Compaction_is_requested_at_the_threshold_or_at_half_of_a_large_snapshot()
    {
        IJournalStorage storage = Open();
        await storage.AppendAsync(Bytes("abc"), Token);
        Assert.False(storage.IsCompactionRequested);
        await storage.AppendAsync(Bytes("d"), Token);
        Assert.True(storage.IsCompactionRequested);

        await storage.ReplaceAsync(Bytes("0123456789"), Token);
        await storage.AppendAsync(Bytes("abcd"), Token);
        Assert.False(storage.IsCompactionRequested);
        await storage.AppendAsync(Bytes("e"), Token);
        IJournalStorage reopened = Open();
        await ReadAsync(reopened);
        Assert.True(reopened.IsCompactionRequested);
    }

    [Fact]
    public async Task A_journal_of_several_pages_is_read_completely_and_an_oversized_write_is_refused()
    {
        byte[] snapshot = new byte[17 * 1024 * 1024];
        new Random(1).NextBytes(snapshot);
        IJournalStorage storage = Open();
        await storage.ReplaceAsync(new ReadOnlySequence<byte>(snapshot), Token);
        ReadOnlySequence<byte> oversized = new(new byte[StoredJournal.MaxWriteBytes + 1]);
        await Assert.ThrowsAsync<InvalidOperationException>(() => storage.AppendAsync(oversized, Token).AsTask());

        Collector collector = new();
        await Open().ReadAsync(collector, Token);
        Assert.True(collector.Content.WrittenSpan.SequenceEqual(snapshot));
    }

    [Fact]
    public async Task The_catalog_applies_the_prefix_and_inclusive_bounds_to_any_ids()
    {
        string[] ids = ["a/1", "a/2", "a/3", "a/4", "a}", "a%7D", "{b}", "ü"];
        foreach (string id in ids)
            await Open(id).AppendAsync(Bytes(id), Token);

        Assert.Equal(ids.Order(StringComparer.Ordinal), await ListAsync(null));
        Assert.Equal(["a}"], await ListAsync(new() { Prefix = new("a}") }));
        Assert.Equal(["a/2", "a/3"], await ListAsync(new() { Prefix = new("a/"), MinId = new("a/2"), MaxId = new("a/3") }));
        JournalCatalogListOptions withMetadata = new() { Prefix = new("{"), IncludeMetadata = true };
        JournalCatalogEntry entry = Assert.Single(await CreateProvider().ListAsync(withMetadata, Token).ToListAsync(Token));
        Assert.Equal((await Open("{b}").GetMetadataAsync(Token))!.ETag, entry.Metadata!.ETag);
        Assert.ThrowsAny<ArgumentException>(() => Open("\ud800"));
    }

    [Fact]
    public async Task Only_a_snapshot_changes_the_format()
    {
        await Open().AppendAsync(Bytes("a"), Token);
        IJournalStorage binary = CreateProvider("binary").CreateStorage(new JournalId("cart/1"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => binary.AppendAsync(Bytes("x"), Token).AsTask());
        Assert.Equal("json", (await binary.GetMetadataAsync(Token))!.FormatKey);
        await binary.ReplaceAsync(Bytes("S"), Token);
        Assert.Equal("binary", (await Open().GetMetadataAsync(Token))!.FormatKey);
    }

    [Theory]
    [InlineData("header:{cart/1}")]
    [InlineData("segments:{cart/1}")]
    public async Task A_journal_that_has_lost_one_of_its_keys_is_reported_as_corrupt(string key)
    {
        await Open().AppendAsync(Bytes("a"), Token);
        Assert.True(await _grid.GetKeyspace<string, string>(Keyspace).DeleteAsync(key, default, Token));
        await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(Open()));
    }

    [Theory]
    [InlineData("eviction")]
    [InlineData("time to live")]
    [InlineData("idle time")]
    public async Task Nothing_is_written_to_a_keyspace_that_removes_entries(string setting)
    {
        KeyspaceSettings settings = setting switch
        {
            "eviction" => new() { Eviction = KeyspaceEviction.LeastRecentlyUsed },
            "time to live" => new() { TimeToLive = TimeSpan.FromDays(1) },
            _ => new() { IdleTime = TimeSpan.FromDays(1) },
        };
        await _grid.ConfigureKeyspaceAsync(Keyspace, settings, Token);
        await Assert.ThrowsAsync<InvalidOperationException>(() => Open().AppendAsync(Bytes("a"), Token).AsTask());
        Assert.Null(await Open().GetMetadataAsync(Token));
    }

    [Fact]
    public async Task The_golden_journal_of_version_1_is_read_and_written_unchanged()
    {
        // Each line is a key and its value, or one of its elements.
        string path = Path.Combine(Path.GetDirectoryName(OwnPath())!, "golden-orleans-journal-1.txt");
        string[][] lines = [.. (await File.ReadAllLinesAsync(path, Token)).Select(static line => line.Split(' ', 2))];
        IKeyspace<string, string> entries = _grid.GetKeyspace<string, string>(Keyspace);
        await entries.SetAsync(lines[0][0], lines[0][1], cancellationToken: Token);
        foreach (string[] line in lines[1..])
            await entries.Bytes.GetList<string>(line[0]).PushAsync(line[1], cancellationToken: Token);

        Assert.Equal("snapshot+append", await ReadAsync(Open("cart/{100%}")));
        Assert.Equal(Property("owner", "ada"), (await Open("cart/{100%}").GetMetadataAsync(Token))!.Properties);
        Assert.Equal(lines[0][1], Encoding.UTF8.GetString(JournalHeader.Parse(Encoding.UTF8.GetBytes(lines[0][1]), "golden").ToJson()));

        await entries.SetAsync(lines[0][0], """{"version":2}""", cancellationToken: Token);
        await Assert.ThrowsAsync<NotSupportedException>(() => Open("cart/{100%}").DeleteAsync(Token).AsTask());
    }

    private static string OwnPath([CallerFilePath] string path = "") => path;

    private static ReadOnlySequence<byte> Bytes(string text) => new(Encoding.UTF8.GetBytes(text));

    private static Dictionary<string, string> Property(string name, string value) => new() { [name] = value };

    private static async Task<string> ReadAsync(IJournalStorage storage)
    {
        Collector collector = new();
        await storage.ReadAsync(collector, Token);
        Assert.True(collector.IsCompleted);
        return Encoding.UTF8.GetString(collector.Content.WrittenSpan);
    }

    private async Task<IEnumerable<string>> ListAsync(JournalCatalogListOptions? options)
    {
        List<JournalCatalogEntry> entries = await CreateProvider().ListAsync(options, Token).ToListAsync(Token);
        return entries.Select(static entry => entry.Id.Value).Order(StringComparer.Ordinal);
    }

    private IJournalStorage Open(string id = "cart/1") => CreateProvider().CreateStorage(new JournalId(id));

    private GridJournalStorageProvider CreateProvider(string format = "json")
    {
        RetryPolicy retries = new(Until.Limit, TimeProvider.System, NullLogger.Instance, CancellationToken.None);
        JournalKeyspace keyspace = new(_grid, Keyspace, Durability.Replicated, retries);
        return new GridJournalStorageProvider(keyspace, format, CompactionThreshold);
    }

    private sealed class Collector : IJournalStorageConsumer
    {
        public ArrayBufferWriter<byte> Content { get; } = new();

        public bool IsCompleted { get; private set; }

        public void Read(JournalBufferReader buffer, IJournalMetadata? metadata)
        {
            int length = buffer.Length;
            buffer.Read(Content.GetSpan(length)[..length]);
            Content.Advance(length);
            IsCompleted = buffer.IsCompleted;
        }
    }
}
