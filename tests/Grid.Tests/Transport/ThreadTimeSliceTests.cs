using Grid.Node.FullSync;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the request for a time slice against the running kernel.</summary>
public sealed class ThreadTimeSliceTests
{
    private const int LowestPriority = 19;

    [Fact]
    public void A_request_changes_only_the_slice_of_the_calling_thread()
    {
        Assert.SkipUnless(ThreadTimeSlice.Read() is { Policy: 0 }, "Only Linux has the scheduling attributes.");
        ThreadTimeSlice.Attributes before = ReadInNewThread(static () => { });
        ThreadTimeSlice.Attributes child = default;

        ThreadTimeSlice.Attributes after = ReadInNewThread(() =>
        {
            Niceness.OfThisThread(LowestPriority);
            ThreadTimeSlice.Request(TimeSpan.FromMilliseconds(7));
            child = ReadInNewThread(static () => { });
        });

        // A kernel without custom slices reports zero, and must be left as it was.
        Assert.Equal(before.SliceNanoseconds == 0 ? 0 : 7_000_000ul, after.SliceNanoseconds);
        Assert.Equal(LowestPriority, after.Niceness);
        Assert.Equal(before.SliceNanoseconds, child.SliceNanoseconds);
    }

    private static ThreadTimeSlice.Attributes ReadInNewThread(Action prepare)
    {
        ThreadTimeSlice.Attributes? attributes = null;
        Thread thread = new(() =>
        {
            prepare();
            attributes = ThreadTimeSlice.Read();
        });
        thread.Start();
        thread.Join();
        return attributes.GetValueOrDefault();
    }
}
