using System.Buffers;
using System.IO.Pipelines;
using System.Security.Authentication;
using static Grid.Tests.Transport.TlsRig;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests TLS over pipes in memory. Each test of reads also covers the mode for macOS, which does not wait for records.</summary>
public sealed class TlsPipeTests
{
    [Theory]
    [InlineData(true, SslProtocols.None)]
    [InlineData(true, SslProtocols.Tls12)]
    [InlineData(false, SslProtocols.None)]
    public async Task Every_complete_record_is_readable_wherever_the_bytes_are_split(bool waitsForRecords, SslProtocols protocol)
    {
        await using TlsRig rig = await OpenAsync(waitsForRecords, protocol);
        Random random = new(1);
        byte[] undelivered = [];
        byte[] expected = [];
        for (int round = 0; round < 200; round++)
        {
            byte[] plaintext = new byte[random.GetItems([1, 100, 16_383, 16_384], 1)[0]];
            random.NextBytes(plaintext);
            byte[] record = await rig.EncryptAsync(plaintext);
            int split = round % 2 == 0 ? random.Next(8) : random.Next(record.Length);
            await rig.DeliverAsync([.. undelivered, .. record[..split]]);
            undelivered = record[split..];

            // Up to 20 records accumulate, which is more than one segment of the reader's buffer.
            if (round > 0 && (round < 100 || round % 20 == 0))
            {
                Assert.Equal(expected, await ReadAsync(rig.Server.Input, expected.Length));
                expected = [];
            }

            expected = [.. expected, .. plaintext];
        }
    }

    [Fact]
    public async Task One_read_returns_all_records_that_have_arrived()
    {
        await using TlsRig rig = await OpenAsync();
        await rig.DeliverAsync([.. await rig.EncryptAsync(1), .. await rig.EncryptAsync(new byte[40_000]), .. await rig.EncryptAsync(2)]);
        Assert.Equal(40_002, (await ReadAsync(rig.Server.Input)).Length);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_read_that_is_canceled_within_a_record_loses_nothing(bool waitsForRecords)
    {
        await using TlsRig rig = await OpenAsync(waitsForRecords);
        byte[] record = await rig.EncryptAsync(1, 2, 3);
        await rig.DeliverAsync(record[..10]);
        using CancellationTokenSource timeout = new();
        Task<ReadResult> reading = rig.Server.Input.ReadAsync(timeout.Token).AsTask();
        await timeout.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);

        // Orleans closes a connection by canceling the read of the transport under its middleware.
        foreach (PipeReader canceled in new[] { rig.Server.Input, rig.ToServer.Reader })
        {
            reading = rig.Server.Input.ReadAsync(Token).AsTask();
            canceled.CancelPendingRead();
            ReadResult read = await reading;
            Assert.True(read.IsCanceled);
            rig.Server.Input.AdvanceTo(read.Buffer.End);
        }

        await rig.DeliverAsync(record[10..]);
        Assert.Equal([1, 2, 3], await ReadAsync(rig.Server.Input));
    }

    [Theory]
    [InlineData(true, 3)]
    [InlineData(true, 10)]
    [InlineData(true, int.MaxValue)]
    [InlineData(false, 3)]
    [InlineData(false, int.MaxValue)]
    public async Task A_truncated_or_corrupt_record_fails_the_reads_after_the_intact_ones(bool waitsForRecords, int keptBytes)
    {
        await using TlsRig rig = await OpenAsync(waitsForRecords);
        byte[] intact = await rig.EncryptAsync(1);
        byte[] corrupt = await rig.EncryptAsync(2);
        corrupt[^1] ^= 1;
        await rig.DeliverAsync([.. intact, .. corrupt.Take(keptBytes)]);
        await rig.ToServer.Writer.CompleteAsync();

        Assert.Equal([1], await ReadAsync(rig.Server.Input));
        await Assert.ThrowsAsync<IOException>(() => ReadAsync(rig.Server.Input));
        await Assert.ThrowsAsync<IOException>(() => ReadAsync(rig.Server.Input));
    }

    [Theory]
    [InlineData(true, SslProtocols.None)]
    [InlineData(true, SslProtocols.Tls12)]
    [InlineData(false, SslProtocols.Tls12)]
    public async Task A_closure_alert_that_arrives_with_data_ends_the_stream(bool waitsForRecords, SslProtocols protocol)
    {
        await using TlsRig rig = await OpenAsync(waitsForRecords, protocol);
        byte[] data = await rig.EncryptAsync(1);
        await rig.Client.Session.ShutdownAsync();
        await rig.DeliverAsync([.. data, .. await ReadAsync(rig.FromClient.Reader)]);
        Assert.Equal([1], await ReadAsync(rig.Server.Input, minBytes: 2));
    }

    [Fact]
    public async Task A_large_write_is_sent_in_batches_and_waits_for_a_slow_peer()
    {
        await using TlsRig rig = await OpenAsync();
        byte[] plaintext = new byte[1 << 20];
        new Random(1).NextBytes(plaintext);
        rig.Client.Output.Write(plaintext.AsSpan(0, 10));
        Task<FlushResult> writing = rig.Client.Output.WriteAsync(plaintext.AsMemory(10), Token).AsTask();
        for (int batch = 0; batch < 9; batch++)
        {
            Assert.False(writing.IsCompleted);
            byte[] records = await ReadAsync(rig.FromClient.Reader);
            Assert.InRange(records.Length, 112 << 10, 128 << 10);
            await rig.DeliverAsync(records);
        }

        Assert.False((await writing).IsCompleted);
        await rig.DeliverAsync(await ReadAsync(rig.FromClient.Reader));
        Assert.Equal(plaintext, await ReadAsync(rig.Server.Input, plaintext.Length));
    }

    [Theory]
    [InlineData("closed")]
    [InlineData("failed")]
    [InlineData("canceled")]
    [InlineData("timed out")]
    public async Task A_write_that_does_not_finish_closes_the_connection(string cause)
    {
        await using TlsRig rig = await OpenAsync();
        using CancellationTokenSource timeout = new();
        Task<FlushResult> writing = rig.Client.Output.WriteAsync(new byte[1 << 20], timeout.Token).AsTask();
        if (cause == "canceled")
            rig.Client.Output.CancelPendingFlush();
        else if (cause == "timed out")
            await timeout.CancelAsync();
        else
            await rig.FromClient.Reader.CompleteAsync(cause == "failed" ? new IOException() : null);

        if (cause is "closed" or "canceled")
            Assert.True((await writing).IsCompleted);
        else
            await Assert.ThrowsAnyAsync<SystemException>(() => writing);
        Assert.True((await rig.Client.Output.WriteAsync(new byte[1], Token)).IsCompleted);
        Assert.Equal(1, rig.ClientAborts);
    }
}
