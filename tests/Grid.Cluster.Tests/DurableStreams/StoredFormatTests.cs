using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Each line of the golden files has the name of a record, and its bytes as a release stores or sends them.</summary>
[Collection(SharedStreamApp.Name)]
public sealed class StoredFormatTests(StreamApp app)
{
    private static readonly StreamId Stream = StreamId.Create(ListenerGrain.Namespace, "golden");
    private static readonly EventPosition Position = new(1_700_000_000_000, 2, 1);
    private static readonly EventContext Context = new("parent", "state", new byte[] { 7 });
    private static readonly Subscription Subscription =
        new(Guid.Parse("00112233-4455-4677-8899-aabbccddeeff"), Stream, GrainId.Create("type", "key")) { FilterData = "3", Since = new(5, 6) };

    private static readonly Dictionary<string, byte[]> Golden = ReadGolden();

    private IServiceProvider Services => app.Cluster.Silos[0].ServiceProvider;

    private DurableStreamProvider Provider => Services.GetRequiredKeyedService<DurableStreamProvider>(StreamApp.Events);

    [Fact]
    public void A_subscription_that_is_set_aside_keeps_its_stored_form()
    {
        SetAsideSubscription record = new(Subscription, new EventPosition(1, 2, 3), DateTimeOffset.FromUnixTimeMilliseconds(4));
        byte[] golden = [.. Golden["subscription"], 1, 2, 3, 4];
        Assert.Equal(golden, record.Encode());
        Assert.Equal(record, SetAsideSubscription.Decode(golden));
    }

    [Fact]
    public void Records_are_written_as_in_the_golden_file()
    {
        Serializer serializer = Services.GetRequiredService<Serializer>();
        ReadOnlyMemory<byte> payload = Provider.Context.Serializer.Serialize(42);
        EventDelivery delivery = new()
        {
            Id = 1,
            Provider = "events",
            Stream = Stream,
            Subscription = Subscription.Id,
            ReadThrough = Position,
            RewoundAt = Position with { Index = 0 },
            Events = [new DeliveredEvent(Position, payload, Context)],
        };
        Checkpoint checkpoint = new()
        {
            Watermark = new(9, 1),
            Cursors = [new StoredCursor(Subscription, Position, new(8, 0))],
            Trimmed = new LogMark(new(3, 4), 300, 2),
            Segments = [new LogSegment(4, new LogMark(new(9, 1), 900, 7))],
            PendingEvents = 5,
            OldestPendingMs = 6,
        };
        Dictionary<string, byte[]> written = new()
        {
            ["events"] = new LogEntry(LogEntryKind.Events, Stream) { Events = [payload, payload] }.Encode().Bytes,
            ["replay"] = new StoredDeadLetter(Subscription, Position, 3, "error", Context, payload).ToReplay().Encode().Bytes,
            ["subscribe"] = LogEntry.For(LogEntryKind.Subscribe, Subscription).Encode().Bytes,
            ["unsubscribe"] = LogEntry.For(LogEntryKind.Unsubscribe, Subscription).Encode().Bytes,
            ["rewind"] = (LogEntry.For(LogEntryKind.Rewind, Subscription) with { Start = Position }).Encode().Bytes,
            ["subscription"] = Subscription.Encode(),
            ["checkpoint"] = checkpoint.Encode(),
            ["dead-letter"] = new StoredDeadLetter(Subscription, Position, 3, "error", Context, payload).Encode(),
            ["delivery-2"] = serializer.SerializeToArray(delivery),
            ["implicit-id"] = new ImplicitSubscribers(Services, "events").Of(Stream)[0].Id.ToByteArray(bigEndian: true),
            ["partition"] = BitConverter.GetBytes(ProviderStore.PartitionOf(Stream, 1000)),
            ["token"] = BitConverter.GetBytes(Position.ToToken().SequenceNumber),
        };
        Assert.Equal(DeliveryResult.Fail("error", 1, 2), serializer.Deserialize<DeliveryResult>(Golden["result"]));
        Assert.Equal(Golden["delivery-2"], serializer.SerializeToArray(serializer.Deserialize<EventDelivery>(Golden["delivery"])));
        Assert.Equal(written.Select(LineOf), written.Keys.Select(static name => LineOf(new(name, Golden[name]))));

        static string LineOf(KeyValuePair<string, byte[]> record) => $"{record.Key} {Convert.ToHexString(record.Value)}";
    }

    [Fact]
    public void Golden_records_are_read_and_truncated_ones_are_refused()
    {
        Check("subscription", static bytes => Subscription.Decode(bytes).Encode());
        Check("checkpoint", static bytes => Checkpoint.Decode(new(true, bytes)).Encode());
        Check("dead-letter", static bytes => StoredDeadLetter.Decode(bytes).Encode());
        foreach (string name in new[] { "events", "replay", "subscribe", "unsubscribe", "rewind" })
            Check(name, static bytes => LogEntry.Decode(bytes).Encode().Bytes);

        static void Check(string name, Func<byte[], byte[]> copy)
        {
            byte[] golden = Golden[name];
            Assert.Equal(golden, copy(golden));
            Assert.Throws<InvalidDataException>(() => copy([2, .. golden[1..]]));
            Assert.All(Enumerable.Range(0, golden.Length), length => Assert.Throws<InvalidDataException>(() => copy(golden[..length])));
        }
    }

    /// <summary>Version 0.4.0 ignores the bytes after a record, so each extended record must start with its earlier form.</summary>
    [Fact]
    public void Extended_records_start_with_their_earlier_form()
    {
        FailureHistory failures = FailureHistory.None.AfterFailure(Position, "error").AfterCrash(Position, Position.Next());
        SkippedEvent skipped = new(Subscription.Id, Position);
        CheckpointDetails details =
            new() { UnmarkedThrough = new(1, 2), SuspectThrough = new(3, 4), Cursors = [new(5, 6, failures)], Skipped = [skipped] };
        Checkpoint checkpoint = Checkpoint.Decode(new(true, Golden["checkpoint"])) with { Details = details };
        StoredDeadLetter letter = StoredDeadLetter.Decode(Golden["dead-letter"]) with { ErrorDetails = "trace", PayloadText = "42" };
        Check("checkpoint", checkpoint.Encode(), static bytes => Checkpoint.Decode(new(true, bytes)).Encode());
        Check("dead-letter", letter.Encode(), static bytes => StoredDeadLetter.Decode(bytes).Encode());
        Check("rewind", (LogEntry.Decode(Golden["rewind"]) with { KeepsFailures = true }).Encode().Bytes, CopyEntry);
        Check("events", (LogEntry.Decode(Golden["events"]) with { Skip = skipped }).Encode().Bytes, CopyEntry);

        static byte[] CopyEntry(byte[] bytes) => LogEntry.Decode(bytes).Encode().Bytes;

        static void Check(string name, byte[] written, Func<byte[], byte[]> copy)
        {
            Assert.Equal([.. Golden[name], .. Golden[$"{name}-end"]], written);
            Assert.Equal(written, copy(written));
        }
    }

    [Fact]
    public void Unanswered_calls_follow_the_earlier_form_of_a_checkpoint()
    {
        byte[] golden =
            [.. Golden["checkpoint"], .. Golden["checkpoint-end"], 1, .. Subscription.Id.ToByteArray(bigEndian: true), 1, 2, 3, 4, 5, 6];
        Checkpoint checkpoint = Checkpoint.Decode(new(true, golden));
        Assert.Equal(new UnansweredCall(Subscription.Id, new(1, 2, 3), new(4, 5, 6)), Assert.Single(checkpoint.Details!.Unanswered));
        Assert.Equal(golden, checkpoint.Encode());
    }

    [Fact]
    public void Grain_types_and_full_streams_keep_their_form()
    {
        Assert.Equal("stream", GrainTypeStore.Decode("type", Golden["grain-type"]).Bindings.Single()["type"]);
        Assert.Equal(Golden["grain-type"], GrainTypeStore.Encode(GrainTypeStore.Decode("type", Golden["grain-type"])));
        Assert.Equal(Convert.ToHexString(Golden["full"]), Convert.ToHexString(new FullStreams([ProviderStore.HashOf(Stream)]).Encode()));
        Assert.True(FullStreams.Decode(Golden["full"]).Contains(Stream));
    }

    [Fact]
    public void A_golden_handle_is_read_from_grain_state()
    {
        IGrainStorageSerializer serializer = Services.GetRequiredService<IGrainStorageSerializer>();
        SubscriberState state = serializer.Deserialize<SubscriberState>(new BinaryData(Golden["state"]))!;
        Assert.Equal(Provider.GetStream<int>(Stream), state.Stream);
        Assert.Equal((Subscription.Id, Stream, "events"), (state.Handle!.HandleId, state.Handle.StreamId, state.Handle.ProviderName));
    }

    [Fact]
    public async Task An_unreadable_entry_blocks_its_partition_until_it_is_removed_and_leaves_no_lag()
    {
        IKeyspace keyspace = app.Grid.GetKeyspace("orleans:streams:events");
        GridStream<byte[]> log = keyspace.GetStream<byte[]>("{events/0}:log");
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        CancellationToken token = TestContext.Current.CancellationToken;
        await log.AppendAsync(Golden["events"], cancellationToken: token);
        StreamEntryId unreadable = await log.AppendAsync([2], cancellationToken: token);
        await stream.OnNextAsync(1);
        await app.Probes["golden"].ExpectAsync(42, 42);
        Assert.Empty(probe.Events);

        await keyspace.GetHash<string, long>("{events/0}:counters").IncrementAsync("events", 10, default, token);
        await log.RemoveManyAsync([unreadable], default, token);
        await probe.ExpectAsync(1);
        await app.UntilStatusAsync(StreamApp.Events, static status => status is { Lag: 0, BacklogBytes: 0 });
    }

    [Fact]
    public async Task Tokens_stay_distinct_while_the_clock_is_behind_the_log()
    {
        GridStream<byte[]> log = app.Grid.GetKeyspace("orleans:streams:events").GetStream<byte[]>("{events/0}:log");
        CancellationToken token = TestContext.Current.CancellationToken;
        StreamEntryId crowded = new((ulong)app.Time.GetUtcNow().ToUnixTimeMilliseconds(), EventPosition.EntriesPerMillisecond / 2);
        await log.AppendAsync(new LogEntry(LogEntryKind.Events, Stream).Encode().Bytes, new() { Id = crowded }, default, token);
        await Until.AnswersAsync("the log continues in the next millisecond", async () =>
            (await log.GetInfoAsync(default, token)).LastId == new StreamEntryId(crowded.Milliseconds + 1, 0));
        app.Time.Advance(TimeSpan.FromSeconds(1));
    }

    private static Dictionary<string, byte[]> ReadGolden([CallerFilePath] string path = "") =>
        Directory.GetFiles(Path.GetDirectoryName(path)!, "golden-streams-*.txt")
            .SelectMany(File.ReadLines)
            .Select(static line => line.Split(' '))
            .ToDictionary(static line => line[0], static line => Convert.FromHexString(line[1]));
}
