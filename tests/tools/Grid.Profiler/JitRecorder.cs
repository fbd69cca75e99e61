using System.Diagnostics.Tracing;
using System.Reflection;

namespace Grid.Profiler;

/// <summary>Records the generic instantiations that this process compiles because it finds no ReadyToRun code for them.</summary>
/// <param name="file">Receives each <see cref="MethodLine"/> at once, because the workloads kill silos.</param>
internal sealed class JitRecorder(string file) : EventListener
{
    private const EventKeywords JitKeyword = (EventKeywords)0x10;
    private const int MethodLoadVerboseId = 143;
    private const uint DynamicFlag = 0x1;
    private const int TierShift = 7;
    private const uint TierMask = 0x7;

    /// <summary>The tiers of a method's first compilation. The others replace existing code.</summary>
    private enum FirstTier : uint
    {
        Optimized = 2,
        Quick = 3,
        Instrumented = 6,
    }

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == "Microsoft-Windows-DotNETRuntime")
            EnableEvents(eventSource, EventLevel.Verbose, JitKeyword);
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        if (eventData is not { EventId: MethodLoadVerboseId, Payload: [ulong id, _, _, _, uint token, uint flags, ..] })
            return;
        bool isStub = token == 0 || (flags & DynamicFlag) != 0;
        if (isStub || !Enum.IsDefined((FirstTier)((flags >> TierShift) & TierMask)))
            return;
        MethodBase? method = MethodBase.GetMethodFromHandle(RuntimeMethodHandle.FromIntPtr((nint)id), default);
        if (method?.DeclaringType is not { } type)
            return;
        if (method.IsGenericMethod || type.IsGenericType)
            File.AppendAllText(file, MethodLine.Format(method) + '\n');
    }
}
