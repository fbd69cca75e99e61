using Grid.Storage;
using Grid.Storage.Eviction;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests the tracking of when keys were last used.</summary>
public sealed class IdleTrackerTests
{
    private const int Keys = 20_000;
    private const int IdleMs = 60_000;

    [Fact]
    public void A_key_that_is_used_is_never_taken_for_idle_and_hardly_any_for_used_that_is_not()
    {
        ulong[] hashes = [.. Enumerable.Range(0, Keys).Select(static key => KeyHash.Compute(BitConverter.GetBytes(key)))];
        long[] usedAtMs = new long[Keys];
        Random random = new(3);
        IdleTracker idle = new(IdleMs, 0);
        idle.Advance(0, 0);
        for (int key = 0; key < Keys; key++)
            idle.NoteWritten(hashes[key], key + 1);
        for (int nowMs = 100; nowMs <= 2 * IdleMs; nowMs += 100)
        {
            idle.Advance(nowMs, Keys);
            for (int reads = 0; reads < 100; reads++)
            {
                int key = random.Next(Keys / 2);
                idle.Touch(hashes[key]);
                usedAtMs[key] = nowMs;
            }

            if (nowMs % 5000 == 0)
                Assert.DoesNotContain(Enumerable.Range(0, Keys), key => idle.IsIdle(hashes[key]) && nowMs - usedAtMs[key] < IdleMs);
        }

        Assert.InRange(Enumerable.Range(Keys / 2, Keys / 2).Count(key => !idle.IsIdle(hashes[key])), 0, Keys / 100);
    }
}
