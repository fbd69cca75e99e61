using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>A counter of <see cref="PortCounters"/> that isn't about one command.</summary>
internal enum PortCounter
{
    Connections,
    RejectedConnections,
    Operations,
    InputBytes,
    OutputBytes,
}

/// <summary>The statistics of one command.</summary>
/// <param name="Command">The command.</param>
/// <param name="Calls">How often it started or was queued in a transaction.</param>
/// <param name="Time">The total time from arrival to reply.</param>
/// <param name="Rejections">How often the port refused it before that.</param>
/// <param name="Failures">The number of calls that ended with an error.</param>
internal readonly record struct CommandCounts(RespCommand Command, long Calls, TimeSpan Time, long Rejections, long Failures);

/// <summary>The statistics of a silo's port, for INFO.</summary>
/// <remarks>Thread-safe. Each CPU has its own counters, so that connections don't contend for them.</remarks>
internal sealed class PortCounters(RespCommandTable commands)
{
    private const int FirstCommand = (int)PortCounter.OutputBytes + 1;
    private const int CountersPerCommand = 4, Calls = 0, Ticks = 1, Rejections = 2, Failures = 3;
    private const int MaxStripes = 64;

    /// <summary>Scripts can make up error prefixes.</summary>
    private const int MaxErrorPrefixes = 128;

    private static readonly SearchValues<byte> PrefixBytes = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"u8);

    private readonly long[][] _stripes = [.. Enumerable.Range(0, Math.Min(Environment.ProcessorCount, MaxStripes))
        .Select(_ => new long[FirstCommand + (CountersPerCommand * commands.Indexed.Count)])];

    private readonly ConcurrentDictionary<string, long> _errors = new(StringComparer.Ordinal);
    private long _errorCount;

    public long this[PortCounter counter] => Sum((int)counter);

    public long ErrorCount => Volatile.Read(ref _errorCount);

    /// <summary>The number of error replies with each prefix.</summary>
    public IReadOnlyDictionary<string, long> Errors => _errors;

    /// <summary>The commands that have been called or rejected.</summary>
    public IEnumerable<CommandCounts> Commands => commands.Indexed
        .Where(command => Sum(command, Calls) > 0 || Sum(command, Rejections) > 0)
        .Select(command => new CommandCounts(
            command, Sum(command, Calls), new TimeSpan(Sum(command, Ticks)), Sum(command, Rejections), Sum(command, Failures)));

    public void Add(PortCounter counter, long amount = 1) => Add((int)counter, amount);

    public void OnCalled(RespCommand command) => Add(IndexOf(command, Calls), 1);

    /// <summary>Counts a command that the port answers with an error at once, before or after <see cref="OnCalled"/>.</summary>
    public void OnError(RespCommand command, bool wasCalled) => Add(IndexOf(command, wasCalled ? Failures : Rejections), 1);

    /// <summary>Adds the time of a command with a <see cref="RespCommand.Name"/>.</summary>
    public void OnCompleted(string name, TimeSpan time)
    {
        if (commands.FindIndexed(name) is { } command)
            Add(IndexOf(command, Ticks), time.Ticks);
    }

    /// <summary>Counts a reply if it is an error, also for the command with a <see cref="RespCommand.Name"/>.</summary>
    public void OnReply(ReadOnlySpan<byte> reply, string name = "")
    {
        if (reply is not [(byte)RespType.Error, .. var message])
            return;
        Interlocked.Increment(ref _errorCount);
        if (commands.FindIndexed(name) is { } command)
            OnError(command, wasCalled: true);
        int length = message.IndexOfAnyExcept(PrefixBytes);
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

    private static int IndexOf(RespCommand command, int counter) => FirstCommand + (CountersPerCommand * command.Index) + counter;

    private void Add(int index, long amount) =>
        Interlocked.Add(ref _stripes[(uint)Thread.GetCurrentProcessorId() % (uint)_stripes.Length][index], amount);

    private long Sum(RespCommand command, int counter) => Sum(IndexOf(command, counter));

    private long Sum(int index)
    {
        long sum = 0;
        foreach (long[] stripe in _stripes)
            sum += Volatile.Read(ref stripe[index]);
        return sum;
    }
}
