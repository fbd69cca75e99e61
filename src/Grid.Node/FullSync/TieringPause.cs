using System.Runtime.CompilerServices;
using Grid.Formats.Vcs;
using Grid.Replication.Links;

namespace Grid.Node.FullSync;

/// <summary>Postpones the runtime's background recompilation during the first full syncs of a process.</summary>
/// <remarks>
/// <para>
/// A silo's first sync makes thousands of methods hot at once, and optimizing them takes more CPU time than the sync itself. The loops that
/// move strings are optimized from their first call, so they gain nothing from it.
/// </para>
/// <para>
/// The runtime considers a process to be starting, and recompiles nothing, until no method has been called for the first time for 100 ms,
/// or for 50 ms in <c>grid serve</c>. This class keeps calling a new method. On a runtime that decides otherwise, it has no effect.
/// </para>
/// <para>Thread-safe. All pauses together take at most <see cref="MaxSteps"/> periods, so a long sync still gets optimized code.</para>
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="callNewMethod">Calls a method that has never been called, given the number of the step.</param>
internal sealed class TieringPause(TimeProvider time, Action<int> callNewMethod) : IDisposable
{
    /// <summary>The number of periods for which a process can be paused.</summary>
    public const int MaxSteps = 512;

    /// <summary>The number of periods for which the pause outlasts the last <see cref="Extend"/>.</summary>
    public const int StepsPerExtension = 16;

    /// <summary>Less than half of the runtime's delay, so that a late timer does not end the pause.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(20);

    /// <summary>With this many CPUs, the runtime's one compiling thread does not slow down a sync.</summary>
    private const int AmpleCpus = 8;
    private const int MinBytesPerCollectionByte = 8;

    /// <summary>Their triples instantiate <see cref="MaxSteps"/> methods. Each instantiation over value types has its own code.</summary>
    private static readonly Type[] Arguments =
        [typeof(byte), typeof(sbyte), typeof(short), typeof(ushort), typeof(int), typeof(uint), typeof(long), typeof(ulong)];

    private readonly Lock _lock = new();
    private int _steps;
    private int _lastStep;
    private ITimer? _timer;

    private interface IFresh
    {
        void Call();
    }

    /// <summary>The instance for this process. It uses the system clock, as the runtime does.</summary>
    public static TieringPause OfProcess { get; } =
        new(TimeProvider.System, Environment.ProcessorCount < AmpleCpus ? CallNewMethod : static _ => { });

    /// <summary>Whether pauses take place. They affect all code in the process, so its owner must ask for them.</summary>
    public bool IsEnabled { get; set; }

    /// <summary>Starts or prolongs the pause, unless the snapshot depends on code that only recompilation makes fast.</summary>
    /// <param name="snapshot">The snapshot. Zstandard is such code.</param>
    /// <param name="rawBytes">Its uncompressed size so far.</param>
    /// <param name="collectionBytes">The part of that which is in collections, whose code is too.</param>
    public void OnChunk(SyncAnnouncement snapshot, long rawBytes, long collectionBytes)
    {
        if (snapshot is not { Compressed: true, Codec: VcsCodec.Zstd } && collectionBytes <= rawBytes / MinBytesPerCollectionByte)
            Extend();
    }

    /// <summary>Starts or prolongs the pause.</summary>
    public void Extend()
    {
        if (!IsEnabled)
            return;
        lock (_lock)
        {
            _lastStep = Math.Min(_steps + StepsPerExtension, MaxSteps);
            if (_timer is null && _steps < _lastStep)
                _timer = time.CreateTimer(static pause => ((TieringPause)pause!).Step(), this, Period / 2, Period);
        }
    }

    /// <summary>Ends the current pause.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>Calls a different method for each step below <see cref="MaxSteps"/>.</summary>
    internal static void CallNewMethod(int step) => ((IFresh)RuntimeHelpers.GetUninitializedObject(TypeOfStep(step))).Call();

    internal static Type TypeOfStep(int step)
    {
        int count = Arguments.Length;
        return typeof(Fresh<,,>).MakeGenericType(Arguments[step / count / count], Arguments[step / count % count], Arguments[step % count]);
    }

    private void Step()
    {
        lock (_lock)
        {
            if (_steps == _lastStep)
            {
                Dispose();
                return;
            }

            callNewMethod(_steps++);
        }
    }

    private readonly struct Fresh<TFirst, TSecond, TThird> : IFresh
    {
        public void Call() => GC.KeepAlive(typeof(Fresh<TFirst, TSecond, TThird>));
    }
}
