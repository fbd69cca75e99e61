using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.Loader;
using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Tests <see cref="BytePool.Instance"/> in a second copy of its assembly, which no silo or other test uses.</summary>
public sealed class ProcessBytePoolTests
{
    [Fact]
    public void The_pool_of_a_process_without_a_silo_releases_an_idle_array()
    {
        AssemblyLoadContext context = new(nameof(ProcessBytePoolTests));
        Type copy = context.LoadFromAssemblyPath(typeof(BytePool).Assembly.Location).GetType(typeof(BytePool).FullName!)!;
        WeakReference idle = RentAndReturn((ArrayPool<byte>)copy.GetProperty(nameof(BytePool.Instance))!.GetValue(null)!);

        for (int i = 0; i < 10 && idle.IsAlive; i++)
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        Assert.False(idle.IsAlive);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference RentAndReturn(ArrayPool<byte> pool)
    {
        byte[] array = pool.Rent(128 << 10);
        pool.Return(array);
        return new WeakReference(array);
    }
}
