using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.WorkQueues;
using Grid.WorkQueues.Storage;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

/// <summary>Each line of the golden file has a queue's key and a job that version 0.4.0 stores there.</summary>
public sealed class StoredJobTests : QueueTest
{
    private static readonly Guid Id = Guid.Parse("00112233-4455-6677-8899-aabbccddeeff");
    private static readonly Dictionary<string, byte[]> Golden = ReadGolden();

    [Fact]
    public void Jobs_are_written_as_in_the_golden_file()
    {
        StoredJob ready = new(Id, DateTimeOffset.FromUnixTimeSeconds(1), """{"to":"ada"}"""u8.ToArray());
        StoredJob failed = ready.WithError("e") with { Attempts = 1, TraceParent = "p", TraceState = "s" };
        Assert.Equal(Golden["jobs"], ready.Encode());
        Assert.Equal(Golden["delayed"], failed.Encode());
        Assert.Equal(Golden["dead"], (failed with { Attempts = 2, IsIsolated = true }).Encode());
        Assert.All(Golden.Values, static bytes => Assert.Equal(bytes, StoredJob.From(new(default, bytes)).Encode()));
    }

    [Fact]
    public async Task A_queue_with_the_golden_keys_and_jobs_is_processed()
    {
        IKeyspace keyspace = Store.GetKeyspace($"grid-queue:{Queue.Name}");
        await keyspace.GetStream<byte[]>($"{{{Queue.Name}}}:jobs").AppendAsync(Golden["jobs"], cancellationToken: Token);
        await keyspace.GetSortedSet<byte[]>($"{{{Queue.Name}}}:delayed").AddAsync(Golden["delayed"], 2000, cancellationToken: Token);
        await keyspace.GetStream<byte[]>($"{{{Queue.Name}}}:dead").AppendAsync(Golden["dead"], cancellationToken: Token);
        _ = StartWorker(new() { MaxConcurrency = 1 });
        for (int number = 1; number <= 2; number++)
        {
            Attempt attempt = await NextAsync();
            Assert.Equal(new Job<Mail>(Id, new Mail("ada"), number, DateTimeOffset.FromUnixTimeSeconds(1)), attempt.Job);
            attempt.Outcome.SetResult();
        }

        DeadLetter letter = Assert.Single(await Queue.GetDeadLettersAsync(cancellationToken: Token));
        Assert.Equal((Id, 2, "e"), (letter.JobId, letter.Attempts, letter.Error));
    }

    [Fact]
    public void A_truncated_or_changed_header_never_throws_and_a_replay_restores_it()
    {
        byte[] golden = Golden["delayed"];
        int headerLength = golden.AsSpan().IndexOf((byte)'{');
        for (int at = 0; at < headerLength; at++)
        {
            StoredJob truncated = StoredJob.From(new(default, golden[..at]));
            Assert.True(truncated.IsCorrupt);
            Assert.Equal(golden[..at], StoredJob.From(new(default, truncated.Encode())).EncodeForReplay());
            byte[] changed = [.. golden];
            changed[at] = 0xFF;
            Assert.InRange(StoredJob.From(new(default, changed)).Attempts, 0, int.MaxValue - 1);
        }
    }

    private static Dictionary<string, byte[]> ReadGolden([CallerFilePath] string path = "") =>
        File.ReadLines(Path.Combine(Path.GetDirectoryName(path)!, "golden-job-1.txt"))
            .Select(static line => line.Split(' '))
            .ToDictionary(static line => line[0], static line => Convert.FromHexString(line[1]));
}
