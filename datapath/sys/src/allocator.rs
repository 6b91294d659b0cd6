/// Returns the memory that this thread has freed to the kernel. mimalloc otherwise waits for further large allocations,
/// which an idle process never makes.
pub fn release_free_memory() {
    // SAFETY: the function has no preconditions, and touches no memory that is in use.
    unsafe { libmimalloc_sys::mi_collect(true) }
}
