using System.Runtime.CompilerServices;

namespace Grid.Silo.Snapshots;

/// <summary>Postpones the runtime's background recompilation during the first full syncs of a process.</summary>
/// <remarks>
/// <para>
/// A silo's first sync makes thousands of methods hot at once, and optimizing them takes more CPU time than the sync itself. The loops that
/// move the data are optimized from their first call, so they gain nothing from it.
/// </para>
/// <para>
/// The runtime considers a process to be starting, and recompiles nothing, until no method has been called for the first time for 100 ms.
/// This class keeps calling a new method. On a runtime that decides otherwise, it has no effect.
/// </para>
/// <para>Thread-safe. All pauses together take at most <see cref="MaxSteps"/> periods, so a long sync still gets optimized code.</para>
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="callNewMethod">Calls a method that has never been called.</param>
internal sealed class TieringPause(TimeProvider time, Action callNewMethod) : IDisposable
{
    /// <summary>The number of periods for which a process can be paused.</summary>
    public const int MaxSteps = 100;

    /// <summary>The number of periods for which the pause outlasts the last <see cref="Extend"/>.</summary>
    public const int StepsPerExtension = 8;

    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(40);

    private static Type _lastType = typeof(int);

    private readonly Lock _lock = new();
    private int _steps;
    private int _lastStep;
    private ITimer? _timer;

    private interface IFresh
    {
        void Call();
    }

    /// <summary>The instance for this process. It uses the system clock, as the runtime does.</summary>
    public static TieringPause OfProcess { get; } = new(TimeProvider.System, CallNewMethod);

    /// <summary>Starts or prolongs the pause. Call this for each item of a snapshot.</summary>
    public void Extend()
    {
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

    /// <summary>Each instantiation over a value type has its own code.</summary>
    private static void CallNewMethod()
    {
        _lastType = typeof(Fresh<>).MakeGenericType(_lastType);
        ((IFresh)RuntimeHelpers.GetUninitializedObject(_lastType)).Call();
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

            _steps++;
            callNewMethod();
        }
    }

    private readonly struct Fresh<T> : IFresh
    {
        public void Call() => GC.KeepAlive(typeof(T));
    }
}
