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
        Assert.SkipUnless(ThreadTimeSlice.IsAllowed(null, File.ReadAllLines("/proc/self/status")), "This process has a seccomp filter.");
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

    [Theory]
    [InlineData(null, "Seccomp:\t0", true)]
    [InlineData(null, "Seccomp:\t2", false)]
    [InlineData(null, "Name:\tgrid", true)]
    [InlineData(null, null, false)]
    [InlineData("1", "Seccomp:\t2", true)]
    [InlineData("0", "Seccomp:\t0", false)]
    public void A_thread_with_a_seccomp_filter_makes_a_request_only_if_allowed(string? choice, string? status, bool allows) =>
        Assert.Equal(allows, ThreadTimeSlice.IsAllowed(choice, status is null ? null : [status, "Seccomp_filters:\t1"]));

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
