using System.Runtime.InteropServices;
using System.Text;

namespace Grid.Server.Terminals;

/// <summary>
/// Ends a command when the reader of its output exits, as in <c>grid scan | head</c>. By default, .NET ignores a broken pipe and keeps
/// writing.
/// </summary>
internal static partial class OutputPipe
{
    private const int StandardOutput = 1;
    private const short ReaderGone = 0x08 | 0x10; // POLLERR | POLLHUP, which have these values on every platform except Windows.

    private static bool _isWatched;

    /// <summary>Makes redirected output UTF-8 and, except on Windows, makes it throw after the reader has closed the pipe.</summary>
    public static void Watch()
    {
        if (!Console.IsOutputRedirected)
            return;
        _isWatched = !OperatingSystem.IsWindows();
        Console.SetOut(new StreamWriter(new WatchedStream(Console.OpenStandardOutput()), new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true });
    }

    /// <summary>Checks for a closed pipe without writing, for commands that may be idle.</summary>
    /// <exception cref="OutputClosedException">The reader has closed the pipe.</exception>
    public static void Check()
    {
        if (_isWatched && IsReaderGone())
            throw new OutputClosedException();
    }

    private static bool IsReaderGone()
    {
        PollDescriptor output = new() { File = StandardOutput };
        return Poll(ref output, 1, 0) > 0 && (output.Happened & ReaderGone) != 0;
    }

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(ref PollDescriptor files, nuint count, int milliseconds);

    [StructLayout(LayoutKind.Sequential)]
    private struct PollDescriptor
    {
        public int File;
        public short Wanted;
        public short Happened;
    }

    /// <summary>Checks the pipe before each write. If the reader exits during a write, the next write detects it.</summary>
    private sealed class WatchedStream(Stream output) : Stream
    {
        public override bool CanRead => false;

        public override bool CanSeek => false;

        public override bool CanWrite => true;

        public override long Length => throw new NotSupportedException();

        public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

        public override void Flush() => output.Flush();

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            Check();
            output.Write(buffer);
        }
    }
}

/// <summary>The exception thrown when the reader of standard output has closed the pipe. The command exits silently.</summary>
internal sealed class OutputClosedException() : Exception("The reader of standard output closed the pipe.");
