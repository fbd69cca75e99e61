using System.Collections.Concurrent;
using System.Text;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>A counter of <see cref="PortCounters"/> that isn't about one command.</summary>
internal enum PortCounter
{
    Connections,
    RejectedConnections,
    InputBytes,
    OutputBytes,
}

/// <summary>The statistics of a silo's port, for INFO.</summary>
/// <remarks>Thread-safe. Each CPU has its own counters, so that connections don't contend for them.</remarks>
internal sealed class PortCounters(RespCommandTable commands)
{
    private const int FirstCommand = (int)PortCounter.OutputBytes + 1;
    private const int MaxStripes = 64;

    /// <summary>Scripts can make up error prefixes.</summary>
    private const int MaxErrorPrefixes = 128;

    private readonly long[][] _stripes = [.. Enumerable.Range(0, Math.Min(Environment.ProcessorCount, MaxStripes))
        .Select(_ => new long[FirstCommand + (2 * commands.Indexed.Count)])];

    private readonly ConcurrentDictionary<string, long> _errors = new(StringComparer.Ordinal);
    private long _errorCount;

    public long this[PortCounter counter] => Sum((int)counter);

    public long ErrorCount => Volatile.Read(ref _errorCount);

    /// <summary>The number of error replies with each prefix.</summary>
    public IReadOnlyDictionary<string, long> Errors => _errors;

    /// <summary>The commands that have been called, with their total time from arrival to reply.</summary>
    public IEnumerable<(RespCommand Command, long Calls, TimeSpan Time)> Commands => commands.Indexed
        .Select(command => (command, Calls: Sum(CallsOf(command)), new TimeSpan(Sum(CallsOf(command) + 1))))
        .Where(static row => row.Calls > 0);

    public void Add(PortCounter counter, long amount = 1) => Add((int)counter, amount);

    public void OnCalled(RespCommand command) => Add(CallsOf(command), 1);

    /// <summary>Adds the time of a command with a <see cref="RespCommand.Name"/>.</summary>
    public void OnCompleted(string name, TimeSpan time)
    {
        if (commands.FindIndexed(name) is { } command)
            Add(CallsOf(command) + 1, time.Ticks);
    }

    /// <summary>Counts a reply if it is an error.</summary>
    public void OnReply(ReadOnlySpan<byte> reply)
    {
        if (reply is not [(byte)RespType.Error, .. var message])
            return;
        Interlocked.Increment(ref _errorCount);
        int length = message.IndexOfAnyExceptInRange((byte)'A', (byte)'Z');
        string prefix = length is > 0 and <= 32 ? Encoding.ASCII.GetString(message[..length]) : "ERR";
        if (_errors.ContainsKey(prefix) || _errors.Count < MaxErrorPrefixes)
            _errors.AddOrUpdate(prefix, 1, static (_, count) => count + 1);
    }

    public void Reset()
    {
        Array.ForEach(_stripes, static stripe => Array.Clear(stripe));
        _errors.Clear();
        Volatile.Write(ref _errorCount, 0);
    }

    private static int CallsOf(RespCommand command) => FirstCommand + (2 * command.Index);

    private void Add(int index, long amount) =>
        Interlocked.Add(ref _stripes[(uint)Thread.GetCurrentProcessorId() % (uint)_stripes.Length][index], amount);

    private long Sum(int index) => _stripes.Sum(stripe => Volatile.Read(ref stripe[index]));
}
